import { RelightError } from "../errors.ts";
import { RangeCursor } from "./range-cursor.ts";

/** Number of ranges between two entries of the sparse index that speeds up searches. */
const runsPerMark = 256;

/**
 * A set of sequences as ascending ranges, each packed into two varints. A million messages without gaps take a few
 * bytes, and each gap two or three more. Sequences and ranges can only be added in ascending order.
 *
 * Iterates as `[first, last]` pairs, both inclusive. Sequences are whole numbers from 0 to 2^53 - 1.
 */
export class SequenceRanges implements Iterable<readonly [first: number, last: number]> {
  /** Closed ranges: distance from the previous range and length minus one, both as uvarints. */
  #bytes = new Uint8Array(64);
  #length = 0;
  #closedRuns = 0;
  #closedCount = 0;
  #closedLast = -1;
  /** The range that still grows; there is none while `openLast` is -1. */
  #openFirst = 0;
  #openLast = -1;
  #first = 0;
  /** After every `runsPerMark` closed ranges: their end offset, last sequence and total number of sequences. */
  #marks: { readonly offset: number; readonly last: number; readonly count: number }[] = [];

  /** Builds a set from ascending ranges. */
  static from(runs: Iterable<readonly [first: number, last: number]>): SequenceRanges {
    const ranges = new SequenceRanges();
    for (const [first, last] of runs) ranges.appendRun(first, last);
    return ranges;
  }

  /** The inverse of {@link toBytes}. Throws BACKUP_INVALID if the bytes are not a set. */
  static fromBytes(bytes: Uint8Array): SequenceRanges {
    const ranges = new SequenceRanges();
    const cursor = new RangeCursor(bytes, bytes.length);
    while (cursor.next()) ranges.appendRun(cursor.first, cursor.last);
    return ranges;
  }

  /** Number of sequences in the set. */
  get count(): number {
    return this.#closedCount + (this.#openLast < 0 ? 0 : this.#openLast - this.#openFirst + 1);
  }

  /** Number of ranges without a gap. */
  get runs(): number {
    return this.#closedRuns + (this.#openLast < 0 ? 0 : 1);
  }

  /** The lowest sequence; 0 when the set is empty. */
  get first(): number {
    return this.#first;
  }

  /** The highest sequence; 0 when the set is empty. */
  get last(): number {
    return Math.max(this.#openLast, 0);
  }

  /** Size of the set in memory, for tests. */
  get byteLength(): number {
    return this.#length;
  }

  /** Adds one sequence. Throws INTERNAL if it is not higher than all others. */
  append(sequence: number): void {
    if (sequence === this.#openLast + 1 && this.#openLast >= 0) this.#openLast = sequence;
    else this.appendRun(sequence, sequence);
  }

  /** Adds a range. Throws INTERNAL if it is not higher than all others. */
  appendRun(first: number, last: number): void {
    if (first > this.#openLast + 1 || this.#openLast < 0) {
      if (!(first >= 0 && last >= first && last <= Number.MAX_SAFE_INTEGER)) throw notAscending(first, last);
      this.#close();
      if (this.#closedRuns === 0) this.#first = first;
      this.#openFirst = first;
      this.#openLast = last;
    } else if (first === this.#openLast + 1 && last >= first && last <= Number.MAX_SAFE_INTEGER) {
      this.#openLast = last;
    } else {
      throw notAscending(first, last);
    }
  }

  has(sequence: number): boolean {
    if (sequence >= this.#openFirst && this.#openLast >= 0) return sequence <= this.#openLast;
    const cursor = this.#seek(sequence).cursor;
    while (cursor.next()) {
      if (cursor.last >= sequence) return cursor.first <= sequence;
    }
    return false;
  }

  /** Returns how many sequences of the set are not higher than `sequence`. */
  countUpTo(sequence: number): number {
    if (sequence >= this.#openLast) return this.count;
    const { cursor, before } = this.#seek(sequence);
    let count = before;
    while (cursor.next()) {
      if (cursor.first > sequence) break;
      count += Math.min(cursor.last, sequence) - cursor.first + 1;
    }
    return count;
  }

  /** Returns the sequences that are in both sets. */
  intersection(other: SequenceRanges): SequenceRanges {
    if (other.#spans(this) || this.equals(other)) return this.#copy();
    if (this.#spans(other)) return other.#copy();
    const result = new SequenceRanges();
    const a = this.cursor(other.first);
    const b = other.cursor(this.first);
    let more = a.next() && b.next();
    while (more) {
      const first = Math.max(a.first, b.first);
      const last = Math.min(a.last, b.last);
      if (first <= last) result.appendRun(first, last);
      more = a.last <= b.last ? a.next() : b.next();
    }
    return result;
  }

  /** Returns the sequences that are in this set but not in `other`. */
  difference(other: SequenceRanges): SequenceRanges {
    if (other.count === 0) return this.#copy();
    const result = new SequenceRanges();
    if (other.#spans(this) || this.equals(other)) return result;
    const a = this.cursor();
    const b = other.cursor(this.first);
    let more = b.next();
    while (a.next()) {
      let first = a.first;
      while (more && b.last < first) more = b.next();
      while (more && b.first <= a.last) {
        if (b.first > first) result.appendRun(first, b.first - 1);
        first = b.last + 1;
        if (b.last > a.last) break;
        more = b.next();
      }
      if (first <= a.last) result.appendRun(first, a.last);
    }
    return result;
  }

  /** Returns the sequences that are in either set. */
  union(other: SequenceRanges): SequenceRanges {
    if (other.count === 0) return this.#copy();
    if (this.count === 0) return other.#copy();
    const result = new SequenceRanges();
    const a = this.cursor();
    const b = other.cursor();
    let moreA = a.next();
    let moreB = b.next();
    while (moreA || moreB) {
      const fromA = moreA && (!moreB || a.first <= b.first);
      const { first, last } = fromA ? a : b;
      // Leave out what the result already covers.
      const from = result.runs > 0 ? Math.max(first, result.last + 1) : first;
      if (from <= last) result.appendRun(from, last);
      if (fromA) moreA = a.next();
      else moreB = b.next();
    }
    return result;
  }

  /** Returns the sequences that are higher than `sequence`. */
  above(sequence: number): SequenceRanges {
    return this.intersection(SequenceRanges.from([[sequence + 1, Number.MAX_SAFE_INTEGER]]));
  }

  /** Returns the sequences up to and including `sequence`. */
  upTo(sequence: number): SequenceRanges {
    return sequence < 0 ? new SequenceRanges() : this.intersection(SequenceRanges.from([[0, sequence]]));
  }

  equals(other: SequenceRanges): boolean {
    // A set has only one encoding.
    if (this.count !== other.count || this.#length !== other.#length || this.#openLast !== other.#openLast)
      return false;
    for (let at = 0; at < this.#length; at++) if (this.#bytes[at] !== other.#bytes[at]) return false;
    return true;
  }

  /** Returns a cursor that may skip ranges below `from`. Cheaper than the iterator, which creates arrays. */
  cursor(from = 0): RangeCursor {
    return this.#seek(from).cursor;
  }

  *[Symbol.iterator](): Iterator<readonly [first: number, last: number]> {
    const cursor = this.cursor();
    while (cursor.next()) yield [cursor.first, cursor.last];
  }

  /** Returns a copy of the packed ranges, for storage or another thread. */
  toBytes(): Uint8Array {
    const copy = this.#copy();
    copy.#close();
    return copy.#bytes.slice(0, copy.#length);
  }

  /** Whether this is one range that includes all of `other`. */
  #spans(other: SequenceRanges): boolean {
    return this.runs === 1 && this.first <= other.first && this.last >= other.last;
  }

  /** Copies the bytes, which is far quicker than decoding them if every second sequence is missing. */
  #copy(): SequenceRanges {
    const copy = new SequenceRanges();
    if (this.#length > 0) copy.#bytes = this.#bytes.slice(0, this.#length + 2 * maxUvarintBytes);
    copy.#length = this.#length;
    copy.#closedRuns = this.#closedRuns;
    copy.#closedCount = this.#closedCount;
    copy.#closedLast = this.#closedLast;
    copy.#openFirst = this.#openFirst;
    copy.#openLast = this.#openLast;
    copy.#first = this.#first;
    copy.#marks = this.#marks.slice();
    return copy;
  }

  /** Packs the open range. */
  #close(): void {
    if (this.#openLast < 0) return;
    if (this.#length + 2 * maxUvarintBytes > this.#bytes.length) {
      const larger = new Uint8Array(this.#bytes.length * 2 + 2 * maxUvarintBytes);
      larger.set(this.#bytes.subarray(0, this.#length));
      this.#bytes = larger;
    }
    this.#length = writeUvarint(this.#bytes, this.#length, this.#openFirst - this.#closedLast - 1);
    this.#length = writeUvarint(this.#bytes, this.#length, this.#openLast - this.#openFirst);
    this.#closedRuns++;
    this.#closedCount += this.#openLast - this.#openFirst + 1;
    this.#closedLast = this.#openLast;
    if (this.#closedRuns % runsPerMark === 0) {
      this.#marks.push({ offset: this.#length, last: this.#closedLast, count: this.#closedCount });
    }
  }

  /** Returns a cursor shortly before the range of `sequence`, and the number of sequences before the cursor. */
  #seek(sequence: number): { readonly cursor: RangeCursor; readonly before: number } {
    let low = 0;
    let high = this.#marks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#marks[middle]?.last ?? 0) < sequence) low = middle + 1;
      else high = middle;
    }
    const mark = this.#marks[low - 1] ?? { offset: 0, last: -1, count: 0 };
    const cursor = new RangeCursor(this.#bytes, this.#length, mark.offset, mark.last, this.#openFirst, this.#openLast);
    return { cursor, before: mark.count };
  }
}

function notAscending(first: number, last: number): RelightError {
  return new RelightError("INTERNAL", `sequence range ${first}-${last} is out of order`);
}

/** Maximum size of a uvarint below 2^53. */
const maxUvarintBytes = 8;

/** Writes a whole number below 2^53 as an unsigned LEB128 varint at `at`; returns the offset after it. */
function writeUvarint(bytes: Uint8Array, at: number, value: number): number {
  let rest = value;
  let to = at;
  while (rest >= 128) {
    bytes[to++] = (rest % 128) | 0x80;
    rest = Math.floor(rest / 128);
  }
  bytes[to++] = rest;
  return to;
}

/** The sequences from `first` to `last`, if any. Pure. */
export const sequenceRange = (first: number, last: number): SequenceRanges =>
  SequenceRanges.from(first <= last ? [[first, last]] : []);
