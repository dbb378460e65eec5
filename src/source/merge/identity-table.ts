import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { parseOriginalTime } from "../original-headers.ts";

/** When a message was first stored, in nanoseconds since 1970. An appended copy has that time in a header. */
export function originalTime({ kernels, rows }: EntryBatch, row: number): bigint {
  const length = rows.headerLength[row] as number;
  const at = (rows.offset[row] as number) + (rows.nameLength[row] as number);
  const inHeader = length > 0 ? parseOriginalTime(kernels.bytes.subarray(at, at + length)) : undefined;
  return inHeader ?? (rows.timestamp[row] as bigint);
}

/** Headers are left out, because mirrors, sources and appends change them. */
export function contentChecksum({ kernels, rows }: EntryBatch, row: number): number {
  const at = rows.offset[row] as number;
  const subjectLength = rows.nameLength[row] as number;
  const payloadAt = at + subjectLength + (rows.headerLength[row] as number);
  return kernels.crc32c(payloadAt, rows.payloadLength[row] as number, kernels.crc32c(at, subjectLength, subjectLength));
}

/** A message of the table, and its twin in the other history. */
export interface TwinPair {
  readonly sequence: number;
  readonly twin: number;
  /** One is an appended copy of the other, or both are copies. */
  readonly isCopy: boolean;
}

/**
 * A multiset of message identities in about 50 bytes each. Messages of another history are offered to it, and each
 * becomes the twin of at most one entry.
 */
export class IdentityTable {
  size = 0;
  /** The bounds of the original times. */
  oldest = 0n;
  newest = 0n;
  readonly #sequences: Float64Array;
  readonly #times: BigInt64Array;
  readonly #storedTimes: BigInt64Array;
  readonly #checksums: Uint32Array;
  /** 0 if the entry has no twin. Negative if the twin was stored at another time. */
  readonly #twins: Float64Array;
  /** Hash chains. An entry is its index plus 1, and 0 ends a chain. */
  readonly #heads: Int32Array;
  readonly #next: Int32Array;

  constructor(capacity: number) {
    this.#sequences = new Float64Array(capacity);
    this.#times = new BigInt64Array(capacity);
    this.#storedTimes = new BigInt64Array(capacity);
    this.#checksums = new Uint32Array(capacity);
    this.#twins = new Float64Array(capacity);
    this.#next = new Int32Array(capacity);
    this.#heads = new Int32Array(2 ** Math.ceil(Math.log2(2 * capacity + 1)));
  }

  /** `time`: the message's original time. Sequences must ascend. */
  add(batch: EntryBatch, row: number, time: bigint): void {
    const index = this.size++;
    const checksum = contentChecksum(batch, row);
    const chain = this.#chainOf(time, checksum);
    if (index === 0 || time < this.oldest) this.oldest = time;
    if (index === 0 || time > this.newest) this.newest = time;
    this.#sequences[index] = batch.rows.sequence[row] as number;
    this.#times[index] = time;
    this.#storedTimes[index] = batch.rows.timestamp[row] as bigint;
    this.#checksums[index] = checksum;
    this.#twins[index] = 0;
    this.#next[index] = this.#heads[chain] as number;
    this.#heads[chain] = index + 1;
  }

  /**
   * Pairs a message with the first free entry of the same identity. A coarse clock can give equal messages the same time.
   * Then the entry with the message's own sequence is preferred, so that nothing looks renumbered.
   */
  offer(batch: EntryBatch, row: number, time: bigint): void {
    if (time < this.oldest || time > this.newest) return;
    const checksum = contentChecksum(batch, row);
    let twin = batch.rows.sequence[row] as number;
    let free = -1;
    let entry = this.#heads[this.#chainOf(time, checksum)] as number;
    const storedTime = batch.rows.timestamp[row] as bigint;
    for (const sequence = twin; entry > 0; entry = this.#next[entry - 1] as number) {
      const index = entry - 1;
      if (this.#times[index] !== time || this.#checksums[index] !== checksum) continue;
      if (this.#sequences[index] === sequence && this.#storedTimes[index] === storedTime) {
        twin = Math.abs(this.#twins[index] as number);
        this.#twins[index] = sequence;
        if (twin === 0) return;
      } else if (this.#twins[index] === 0) free = index;
    }
    if (free >= 0) this.#twins[free] = this.#storedTimes[free] === storedTime ? twin : -twin;
  }

  /** In the order in which the entries were added. */
  *pairs(): Generator<TwinPair> {
    for (let index = 0; index < this.size; index++) {
      const twin = this.#twins[index] as number;
      if (twin !== 0) yield { sequence: this.#sequences[index] as number, twin: Math.abs(twin), isCopy: twin < 0 };
    }
  }

  clear(): void {
    this.size = 0;
    this.#heads.fill(0);
  }

  #chainOf(time: bigint, checksum: number): number {
    const mixed = Math.imul(Number(BigInt.asIntN(32, time)) ^ checksum, 0x9e3779b1);
    return (mixed ^ (mixed >>> 15)) & (this.#heads.length - 1);
  }
}
