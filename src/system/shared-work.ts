interface Running<Result> {
  readonly result: Promise<Result>;
  readonly signal: AbortSignal | undefined;
}

/** Work that is done once for all who ask while it runs. Only the caller that began it can be told that it was cancelled. */
export class SharedWork<Result> {
  readonly #running = new Map<string, Running<Result>>();

  /** Joins the work of this name, or begins it. `signal` is the one that cancels `work`. Throws what the work throws. */
  async run(name: string, signal: AbortSignal | undefined, work: () => Promise<Result>): Promise<Result> {
    for (let other = this.#running.get(name); other; other = this.#running.get(name)) {
      try {
        return await other.result;
      } catch (error) {
        if (!other.signal?.aborted) throw error;
      }
    }
    const result = work().finally(() => this.#running.delete(name));
    this.#running.set(name, { result, signal });
    return await result;
  }

  /** Waits for all that is running. Never rejects. */
  async settled(): Promise<void> {
    await Promise.allSettled([...this.#running.values()].map(({ result }) => result));
  }
}
