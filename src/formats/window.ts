import { RelightError } from "../errors.ts";
import type { Kernels } from "./kernels/kernels.ts";

const mebibyte = 1024 * 1024;

/** Content up to this size is moved to the front at every `reserve`, which reuses memory that is in the CPU's cache. */
const cheapMove = 32 * 1024;

/**
 * Decoded bytes in kernel memory that wait to be parsed: [start, end). The window keeps its capacity and grows only for
 * a single larger item, up to a limit that no valid item reaches.
 */
export class Window {
  readonly kernels: Kernels;
  readonly #limit: number;
  #base: number;
  #capacity: number;
  #consumed = 0;
  /** Number of bytes from `end` on that the parser will skip, so they need not be decoded. */
  unwanted = 0;
  /** Address of the first byte that is not consumed. */
  start: number;
  /** Address after the last byte. */
  end: number;

  /**
   * @param capacity bytes held without growing: a block of 4 MiB and the item that it completes
   * @param limit bytes held at most
   */
  constructor(kernels: Kernels, capacity = 6 * mebibyte, limit = 72 * mebibyte) {
    this.kernels = kernels;
    this.#limit = limit;
    this.#capacity = capacity;
    this.#base = kernels.allocate(capacity);
    this.start = this.#base;
    this.end = this.#base;
  }

  /** Number of waiting bytes. */
  get length(): number {
    return this.end - this.start;
  }

  /** Total number of consumed bytes, which is the offset of `start` in the decoded stream. */
  get consumedBytes(): number {
    return this.#consumed;
  }

  /**
   * Makes room for `bytes` more bytes at `end` and returns that address. The slack after them may be overwritten too.
   * Moves the content. Throws ARCHIVE_DAMAGED above the limit.
   */
  reserve(bytes: number): number {
    const { length } = this;
    if (length + bytes > this.#capacity) this.#grow(length + bytes);
    if (length > cheapMove && this.end + bytes <= this.#base + this.#capacity) return this.end;
    if (length > 0 && this.start > this.#base) this.kernels.bytes.copyWithin(this.#base, this.start, this.end);
    this.start = this.#base;
    this.end = this.#base + length;
    return this.end;
  }

  #grow(needed: number): void {
    if (needed > this.#limit) {
      throw new RelightError(
        "ARCHIVE_DAMAGED",
        `entry exceeds ${this.#limit} bytes (at offset ${this.#consumed} of the decompressed data)`,
        { context: { offset: this.#consumed } },
      );
    }
    const capacity = Math.min(this.#limit, Math.max(needed, this.#capacity * 2));
    const base = this.kernels.enlarge(this.#base, this.#capacity, capacity);
    this.start += base - this.#base;
    this.end += base - this.#base;
    this.#base = base;
    this.#capacity = capacity;
  }

  /** Adds `bytes` bytes that were written at `end`. */
  commit(bytes: number): void {
    this.end += bytes;
  }

  /** Removes `bytes` bytes at `start`. */
  consume(bytes: number): void {
    this.start += bytes;
    this.#consumed += bytes;
  }

  /** Skips `bytes` bytes that were not decoded, at most `unwanted`. The window is empty then. */
  pass(bytes: number): void {
    this.unwanted -= bytes;
    this.#consumed += bytes;
  }

  /** Returns a view of `length` bytes at `start + offset`, valid until the next `reserve`. */
  slice(offset: number, length: number): Uint8Array {
    return this.kernels.bytes.subarray(this.start + offset, this.start + offset + length);
  }
}

/**
 * A parser that can wait: it yields if the window has too few bytes, and continues when there are more. The caller
 * knows when the input has ended, and then reports the archive as truncated.
 */
export type Parsing<T = void> = Generator<void, T, void>;

/** Waits until the window holds `bytes` bytes. The caller must have limited the number. */
export function* need(window: Window, bytes: number): Parsing {
  while (window.length < bytes) yield;
}

/** Skips `bytes` bytes as they arrive. The caller can also skip them undecoded: {@link Window.pass}. */
export function* skip(window: Window, bytes: number): Parsing {
  window.unwanted = bytes;
  while (window.unwanted > 0) {
    const count = Math.min(window.unwanted, window.length);
    window.consume(count);
    window.unwanted -= count;
    if (window.unwanted > 0) yield;
  }
}

/** Skips `bytes` bytes as they arrive. Returns false as soon as one of them is not zero. */
export function* skipZeros(window: Window, bytes: number): Parsing<boolean> {
  let rest = bytes;
  while (rest > 0) {
    const count = Math.min(rest, window.length);
    if (!window.slice(0, count).every((byte) => byte === 0)) return false;
    window.consume(count);
    rest -= count;
    if (rest > 0) yield;
  }
  return true;
}
