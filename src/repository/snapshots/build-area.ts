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

/**
 * A growing buffer in WebAssembly memory, in which one segment at a time is encoded. A "row" describes a decoded message
 * in that memory, and an "entry" is its encoded form.
 */
export class BuildArea {
  readonly #kernels: Kernels;
  #address: number;
  #capacity = 256 * 1024;
  #used = 0;

  constructor(kernels: Kernels) {
    this.#kernels = kernels;
    this.#address = kernels.allocate(this.#capacity);
  }

  /** Appends entries of the rows `from` to `to`; returns their bytes. */
  build(rows: EntryRows, from: number, to: number): number {
    const before = this.#used;
    for (let row = from; row < to;) {
      this.#reserve(entryRowBytes(rows, row) + headBytes);
      const area = { out: this.#address + this.#used, outEnd: this.#address + this.#capacity };
      const built = this.#kernels.buildEntries(rows, row, to, area);
      this.#used = built.next - this.#address;
      row += built.count;
    }
    return this.#used - before;
  }

  /** Returns the entries and empties the area. Pass the result to {@link reuse} when you are done with it. */
  take(): Uint8Array {
    const built = this.#kernels.bytes.subarray(this.#address, this.#address + this.#used);
    this.#used = 0;
    if (built.length < sharedBytes) return built.slice();
    // The segment is later compressed in place, so the buffer must fit the worst-case compressed size.
    const copy = spares.take(2 ** Math.ceil(Math.log2(compressBound(built)))).subarray(0, built.length);
    copyBytes(built, copy);
    return copy;
  }

  /** Like `take`, but the result is valid only until the kernels' memory is used again. */
  takeView(): Uint8Array {
    const built = this.#kernels.bytes.subarray(this.#address, this.#address + this.#used);
    this.#used = 0;
    return built;
  }

  #reserve(extraBytes: number): void {
    const wanted = this.#used + extraBytes;
    if (wanted <= this.#capacity) return;
    const capacity = Math.max(wanted, 2 * this.#capacity);
    this.#address = this.#kernels.enlarge(this.#address, this.#capacity, capacity);
    this.#capacity = capacity;
  }
}

/** The size excludes the entry's header. */
export const entryRowBytes = (
  { nameLength, headerLength, payloadLength }: Pick<EntryRows, "nameLength" | "headerLength" | "payloadLength">,
  row: number,
): number => (nameLength[row] as number) + (headerLength[row] as number) + (payloadLength[row] as number);
