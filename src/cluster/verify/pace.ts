import { setTimeout as sleep } from "node:timers/promises";

/** Limits the total read rate, so that a verification leaves enough of the disks and the network to the clients. */
export class Pace {
  readonly #bytesPerMs: number;
  #free = Date.now();

  /** `bytesPerSecond`: 0 means no limit. */
  constructor(bytesPerSecond: number) {
    this.#bytesPerMs = bytesPerSecond / 1_000;
  }

  /** Resolves when this many bytes fit in the rate. */
  async spend(bytes: number, signal?: AbortSignal): Promise<void> {
    if (this.#bytesPerMs <= 0) return;
    const now = Date.now();
    this.#free = Math.max(this.#free, now) + bytes / this.#bytesPerMs;
    // Short sleeps, so that an abort is noticed within a second.
    for (let left = this.#free - now; left > 0 && !signal?.aborted; left -= 1_000) await sleep(Math.min(left, 1_000));
  }
}
