import type { Clock } from "../../system/clock.ts";

/** Below this rate, the link or the repository limits the transfer, so compression costs no time and saves traffic. */
const fastBytesPerMs = 25_000;

/** An uncompressed block of 8 MiB must fit in the window after this backlog, or the compressor would wait for the link. */
const maxBacklogBytes = 6 * 1024 * 1024;

/**
 * Chooses for each block of one transfer whether to compress it. A block is sent uncompressed only while the transfer
 * is fast and the link takes all that it is given, because compression is then the bottleneck. On a link of about the
 * compressor's speed, the choice alternates and keeps both busy. Every server reads both kinds of block.
 */
export class AdaptiveCompression {
  readonly #clock: Pick<Clock, "monotonic">;
  #firstAck: { readonly atMs: number; readonly bytes: number } | undefined;
  #sentBytes = 0;
  #acknowledgedBytes = 0;
  #isWindowFull = true;

  constructor(clock: Pick<Clock, "monotonic">) {
    this.#clock = clock;
  }

  /** `bytes`: the total that the server has acknowledged. */
  onAcknowledged(bytes: number): void {
    this.#firstAck ??= { atMs: this.#clock.monotonic(), bytes };
    this.#acknowledgedBytes = bytes;
  }

  readonly onChunk = (bytes: number, isWindowFull: boolean): void => {
    this.#sentBytes += bytes;
    this.#isWindowFull = isWindowFull;
  };

  /** Whether the transfer has been fast so far, and the link is waiting for more. */
  isLinkIdle(): boolean {
    const hasBacklog = this.#isWindowFull || this.#sentBytes - this.#acknowledgedBytes > maxBacklogBytes;
    if (hasBacklog || !this.#firstAck) return false;
    const elapsedMs = this.#clock.monotonic() - this.#firstAck.atMs;
    return this.#acknowledgedBytes - this.#firstAck.bytes > fastBytesPerMs * elapsedMs;
  }
}
