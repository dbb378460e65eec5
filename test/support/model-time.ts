/** Time that passes only when all that could happen has happened, so that hours take milliseconds. */
export class ModelTime {
  now = 0;
  readonly #waiting: { readonly at: number; readonly wake: () => void }[] = [];

  wait(until: number): Promise<void> {
    return new Promise((wake) => this.#waiting.push({ at: Math.max(until, this.now), wake }));
  }

  async run(until: number): Promise<void> {
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve));
      const next = this.#waiting.reduce((best, one, index) => {
        return one.at < (this.#waiting[best]?.at ?? Number.POSITIVE_INFINITY) ? index : best;
      }, 0);
      const [one] = this.#waiting.slice(next, next + 1);
      if (one === undefined || one.at > until) return;
      this.#waiting.splice(next, 1);
      this.now = one.at;
      one.wake();
    }
  }
}
