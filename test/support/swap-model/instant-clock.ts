import { TestClock } from "../test-clock.ts";

/** A clock whose sleeps advance the time and return immediately, for code that does no I/O. */
export class InstantClock extends TestClock {
  readonly #minSleepMs: number;

  constructor(minSleepMs = 1) {
    super();
    this.#minSleepMs = minSleepMs;
  }

  override async sleep(ms: number): Promise<void> {
    this.time += Math.max(this.#minSleepMs, ms);
  }
}
