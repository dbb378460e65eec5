/** People mistype, so the first failures cost no more than the usual pause. */
const freeFailures = 3;
const longestMs = 60_000;
const forgottenMs = 15 * 60_000;

/** Counts wrong passwords. The wait doubles with each, up to a minute. Times are in ms, by a monotonic clock. */
export class FailedSignIns {
  readonly #failures = new Map<string, { readonly count: number; readonly at: number }>();

  /** How long `who` has to wait before the next try. */
  waitMs(who: string, now: number): number {
    const { count = 0, at = 0 } = this.#failures.get(who) ?? {};
    if (count <= freeFailures) return 0;
    return Math.max(0, at + Math.min(longestMs, 1_000 * 2 ** (count - freeFailures)) - now);
  }

  /** Returns the number of failures in a row. */
  add(who: string, now: number): number {
    for (const [other, { at }] of this.#failures) if (now - at > forgottenMs) this.#failures.delete(other);
    const count = (this.#failures.get(who)?.count ?? 0) + 1;
    this.#failures.set(who, { count, at: now });
    return count;
  }

  forget(who: string): void {
    this.#failures.delete(who);
  }
}
