import { type BlockToIndex, encodeIndexDb } from "../filestore/encode-index-db.ts";
import { type EntryRows, type Kernels, RowFlag } from "../kernels/kernels.ts";
import { SubjectCounts } from "./subject-counts.ts";

/** With more missing sequences than this there is no index. Servers do not keep it up to date then either. */
const maxDeleted = 64 * 1024;

/**
 * Collects the content of `msgs/index.db` while blocks are written. With it a server has a restored stream ready at
 * once; without it, it must first read every block again. Servers trust it, so it must be exactly right. It is left out
 * if it would be large, or if messages have their own TTLs, which server versions count in different ways.
 */
export class StoreIndex {
  readonly #subjects: SubjectCounts;
  readonly #blocks: BlockToIndex[] = [];
  #deleted: [number, number][] = [];
  #deletedCount = 0;
  #first = 0;
  #firstTime = 0n;
  #last = 0;
  #lastTime = 0n;
  #messages = 0;
  #usable = true;

  constructor(kernels: Kernels) {
    this.#subjects = new SubjectCounts(kernels);
  }

  /** Leaves the index out. */
  giveUp(): void {
    this.#usable = false;
  }

  /** Adds rows that were written to a block as records. Missing sequences before each row became records too. */
  records(rows: EntryRows, from: number, to: number, block: number): void {
    if (!this.#usable) return;
    const { sequence, flags, timestamp } = rows;
    if (this.#first === 0) {
      this.#first = sequence[from] as number;
      this.#firstTime = timestamp[from] as bigint;
      this.#last = this.#first - 1;
    }
    const last = sequence[to - 1] as number;
    if (last - this.#last !== to - from) this.#noteMissing(sequence, from, to);
    let seen = 0;
    for (let row = from; row < to; row++) seen |= flags[row] as number;
    this.#last = last;
    this.#lastTime = timestamp[to - 1] as bigint;
    this.#messages += to - from;
    this.#usable &&= (seen & RowFlag.ttl) === 0 && this.#subjects.count(rows, from, to, block);
  }

  #noteMissing(sequence: Float64Array, from: number, to: number): void {
    let before = this.#last;
    for (let row = from; row < to; row++) {
      const next = sequence[row] as number;
      if (next > before + 1) {
        this.#deleted.push([before + 1, next - 1]);
        this.#deletedCount += next - 1 - before;
      }
      before = next;
    }
    if (this.#deletedCount > maxDeleted) this.#usable = false;
  }

  /** Ends a block of `size` bytes, all of them records. */
  blockEnd(number: number, size: number): void {
    if (!this.#usable) return;
    const skipped = this.#deleted.reduce((sum, [first, last]) => sum + last - first + 1, 0);
    this.#blocks.push({
      number,
      bytes: size - 30 * skipped,
      first: this.#first,
      firstTime: this.#firstTime,
      last: this.#last,
      lastTime: this.#lastTime,
      deleted: this.#deleted,
    });
    this.#first = 0;
    this.#deleted = [];
  }

  /** The last sequence of each block. */
  get blockEnds(): readonly number[] {
    return this.#blocks.map(({ last }) => last);
  }

  /** Returns the index without its final hash; undefined if it is left out. `lastChecksum`: of the last record. */
  encode(lastChecksum: bigint, forcesRewrite?: boolean): Uint8Array | undefined {
    if (!this.#usable || this.#blocks.length === 0) return undefined;
    return encodeIndexDb({
      messages: this.#messages,
      blocks: this.#blocks,
      subjectCount: this.#subjects.size,
      subjects: this.#subjects.subjects(),
      lastChecksum,
      forcesRewrite,
    });
  }
}
