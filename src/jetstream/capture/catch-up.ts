import type { CaptureRange } from "./capture-sink.ts";

/** Where a consumer stands after a delivery. */
export interface ReadingPlace {
  /** The sequence after the last one that arrived. */
  readonly next: number;
  /** How many messages have arrived. */
  readonly count: number;
  /** The server counts no pending message. */
  readonly isPaused: boolean;
}

export interface CatchUpListener {
  caughtUp(): void;
  failed(error: unknown): void;
}

/**
 * Finds out when a consumer has caught up with a stream whose messages are overwritten. The server subtracts a removed
 * message from the pending ones at once, but adds a new one later. So it can count none while thousands are left.
 *
 * The proof: from some message on, the consumer has skipped nothing, up to what was then the end of the stream. It then
 * has all that the stream had at that moment.
 */
export class CatchUp {
  readonly #range: CaptureRange;
  readonly #listener: CatchUpListener;
  #place: ReadingPlace | undefined;
  /** The sequence to reach, while the number of skipped ones stays the same. */
  #goal: { readonly skipped: number; readonly last: number } | undefined;
  #isAsking = false;

  constructor(range: CaptureRange, listener: CatchUpListener) {
    this.#range = range;
    this.#listener = listener;
  }

  /** Undefined: the reading has ended. */
  moveTo(place: ReadingPlace | undefined): void {
    this.#place = place;
    if (!place?.isPaused || this.#isAsking) return;
    const skipped = place.next - place.count;
    if (this.#goal?.skipped !== skipped) void this.#askForTheEnd(skipped);
    else if (place.next > this.#goal.last) this.#listener.caughtUp();
  }

  async #askForTheEnd(skipped: number): Promise<void> {
    const { api, stream, lastBefore = 0 } = this.#range;
    this.#isAsking = true;
    try {
      const { last_seq: last } = (await api.streamInfo(stream)).state;
      // Without new messages the count is right, also if the last messages are deleted.
      this.#goal = { skipped, last: last > lastBefore ? last : 0 };
    } catch (error) {
      return this.#listener.failed(error);
    }
    this.#isAsking = false;
    this.moveTo(this.#place);
  }
}
