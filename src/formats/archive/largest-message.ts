import type { SequenceRanges } from "../sequence-ranges.ts";

/** Only sizes above this are recorded, so that a restore can compare them with its target's `max_payload`. */
export const largeMessageBytes = 64 * 1024;

/** Finds the largest message of an archive. */
export class LargestMessage {
  #bytes = largeMessageBytes;
  #sequence = 0;

  /** `bytes`: of headers and payload. */
  add(sequence: number, bytes: number): void {
    if (bytes <= this.#bytes) return;
    this.#bytes = bytes;
    this.#sequence = sequence;
  }

  /** Empty if all messages are small, or if the largest one was deleted. */
  among(live: SequenceRanges): { readonly largestMessage?: number } {
    return this.#sequence > 0 && live.has(this.#sequence) ? { largestMessage: this.#bytes } : {};
  }
}
