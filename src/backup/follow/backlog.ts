import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Clock } from "../../system/clock.ts";

const maxEnds = 8;
/** A stream that is behind by less than either of these is near its end. */
const near = { ms: 2_500, bytes: 128 * 1024 };

/** How far the reading of a stream is behind its leader. */
export class Backlog {
  readonly #clock: Clock;
  readonly #read: () => number;
  /** Ends of the stream that were not reached, oldest first, each with the time at which it was first seen. */
  #ends: { sequence: number; readonly at: number }[] = [];
  averageBytes = 0;

  /** `read`: the last sequence that was read. */
  constructor(clock: Clock, read: () => number) {
    this.#clock = clock;
    this.#read = read;
  }

  /** Takes what the leader has just said. */
  see({ last_seq: sequence, bytes, messages }: StreamInfo["state"]): void {
    this.averageBytes = bytes / Math.max(1, messages);
    const last = this.#open().at(-1);
    if (sequence <= (last?.sequence ?? this.#read())) return;
    if (last && this.#ends.length === maxEnds) last.sequence = sequence;
    else this.#ends.push({ sequence, at: this.#clock.monotonic() });
  }

  /** An estimate. */
  get bytes(): number {
    const last = this.#open().at(-1);
    return last ? (last.sequence - this.#read()) * this.averageBytes : 0;
  }

  get isEmpty(): boolean {
    return this.#open().length === 0;
  }

  /** A consumer that began now would not get a flood. */
  get isShort(): boolean {
    const [oldest] = this.#open();
    return !oldest || this.#clock.monotonic() - oldest.at < near.ms || this.bytes <= near.bytes;
  }

  #open(): readonly { sequence: number; readonly at: number }[] {
    while ((this.#ends[0]?.sequence ?? Number.POSITIVE_INFINITY) <= this.#read()) this.#ends.shift();
    return this.#ends;
  }
}
