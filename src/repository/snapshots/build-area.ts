import type { EntryRows, Kernels } from "../../formats/kernels/kernels.ts";
import { SpareMemory } from "../../jetstream/spare-memory.ts";
import { copyBytes } from "../../system/workers/shared-pipe.ts";
import { compressBound } from "../packs/compress-now.ts";

/** Extra space for an entry's header and for the kernels. */
const headBytes = 64;

/** Segments of this size go to shared memory, so that other threads can read them. */
const sharedBytes = 1024 * 1024;
/** Buffers are reused, because the garbage collector cannot keep up with a new one for each segment. */
const spares = new SpareMemory<Uint8Array>((bytes) => new Uint8Array(new SharedArrayBuffer(bytes)), 8);

/** Returns a buffer of a {@link BuildArea} to the pool. */
export function reuse(built: Uint8Array): void {
  if (built.buffer instanceof SharedArrayBuffer) spares.give(new Uint8Array(built.buffer));
}

/** Builds the entries of one segment at a time, in the same memory as their messages. */
export class BuildArea {
  readonly #kernels: Kernels;
  #at: number;
  #capacity = 256 * 1024;
  #used = 0;

  constructor(kernels: Kernels) {
    this.#kernels = kernels;
    this.#at = kernels.allocate(this.#capacity);
  }

  /** Appends entries of the rows `from` to `to`; returns their bytes. */
  build(rows: EntryRows, from: number, to: number): number {
    const before = this.#used;
    for (let row = from; row < to; ) {
      this.#make(entryRowBytes(rows, row) + headBytes);
      const area = { out: this.#at + this.#used, outEnd: this.#at + this.#capacity };
      const built = this.#kernels.buildEntries(rows, row, to, area);
      this.#used = built.next - this.#at;
      row += built.count;
    }
    return this.#used - before;
  }

  /** Returns the entries and empties the area. Pass the result to {@link reuse} when you are done with it. */
  take(): Uint8Array {
    const built = this.#kernels.bytes.subarray(this.#at, this.#at + this.#used);
    this.#used = 0;
    if (built.length < sharedBytes) return built.slice();
    // The compressed data overwrites the content.
    const copy = spares.take(2 ** Math.ceil(Math.log2(compressBound(built)))).subarray(0, built.length);
    copyBytes(built, copy);
    return copy;
  }

  /** Like `take`, but the result is valid only until the kernels' memory is used again. */
  takeView(): Uint8Array {
    const built = this.#kernels.bytes.subarray(this.#at, this.#at + this.#used);
    this.#used = 0;
    return built;
  }

  #make(room: number): void {
    const wanted = this.#used + room;
    if (wanted <= this.#capacity) return;
    const capacity = Math.max(wanted, 2 * this.#capacity);
    this.#at = this.#kernels.enlarge(this.#at, this.#capacity, capacity);
    this.#capacity = capacity;
  }
}

/** The size excludes the entry's header. */
export const entryRowBytes = (
  { nameLength, headerLength, payloadLength }: Pick<EntryRows, "nameLength" | "headerLength" | "payloadLength">,
  row: number,
): number => (nameLength[row] as number) + (headerLength[row] as number) + (payloadLength[row] as number);
