/** Allows a burst, and then one action per interval. Times are by the monotonic clock. */
export class TokenBucket {
  readonly #burst: number;
  readonly #intervalMs: number;
  #fullAt = Number.NEGATIVE_INFINITY;

  constructor({ burst, intervalMs }: { readonly burst: number; readonly intervalMs: number }) {
    this.#burst = burst;
    this.#intervalMs = intervalMs;
  }

  hasToken(now: number): boolean {
    return this.#fullAt - now <= (this.#burst - 1) * this.#intervalMs;
  }

  isFull(now: number): boolean {
    return this.#fullAt <= now;
  }

  take(now: number): void {
    this.#fullAt = Math.max(this.#fullAt, now) + this.#intervalMs;
  }
}
