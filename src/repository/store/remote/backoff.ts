import type { Clock } from "../../../system/clock.ts";

/** How long a store that has worked before is retried, unless `RetryOptions` say otherwise. */
export const defaultRetryTimeoutMs = 120_000;
/** Give up early on a store that has never answered: its address is probably wrong. */
const firstRetryTimeoutMs = 5_000;

/** The growing pauses between the attempts of one request. */
export class Backoff {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #began: number;
  #pauseMs = 100;

  constructor(clock: Clock, timeoutMs: number) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#began = clock.monotonic();
  }

  /** Waits for the next attempt. Returns false at once if no time is left. `hasWorked`: the store has answered before. */
  async pause(hasWorked: boolean): Promise<boolean> {
    const timeoutMs = hasWorked ? this.#timeoutMs : Math.min(firstRetryTimeoutMs, this.#timeoutMs);
    if (this.#clock.monotonic() - this.#began + this.#pauseMs > timeoutMs) return false;
    // Jitter keeps clients from retrying at the same moment.
    await this.#clock.sleep(this.#pauseMs * (0.5 + Math.random() / 2));
    this.#pauseMs = Math.min(2 * this.#pauseMs, 10_000);
    return true;
  }
}
