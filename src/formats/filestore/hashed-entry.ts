import { countText } from "../../text/text.ts";
import { VarintReader } from "../byte-reader.ts";
import { damaged } from "../damaged.ts";
import type { Parsing, Window } from "../window.ts";
import { HighwayHash } from "./highway-hash.ts";

/**
 * Reads a file that ends with a hash of its content, and holds only one item at a time. Call {@link want} before the
 * reads of each item. They throw ARCHIVE_DAMAGED if the file ends inside the item.
 */
export class HashedEntry extends VarintReader {
  readonly #window: Window;
  readonly #name: string;
  readonly #hash: HighwayHash;
  /** Number of content bytes that are not consumed yet. */
  #rest: number;
  /** Addresses of the next byte and of the end of the available bytes. */
  #at = 0;
  #end = 0;
  /** View of the memory; out of date after every wait. */
  #bytes: Uint8Array = new Uint8Array(0);

  /** `size` includes the final hash. */
  constructor(window: Window, name: string, size: number, key: Uint8Array) {
    super();
    this.#window = window;
    this.#name = name;
    this.#hash = new HighwayHash(key);
    this.#rest = size - 8;
    this.#reload();
  }

  /** Number of bytes that can be read without another {@link want}. */
  get available(): number {
    return this.#end - this.#at;
  }

  /** Number of content bytes that are not read yet. */
  get rest(): number {
    return this.#rest - (this.#at - this.#window.start);
  }

  /** Waits for `bytes` bytes, or for the rest if it is shorter. */
  *want(bytes: number): Parsing {
    this.#flush();
    while (this.#window.length < Math.min(bytes, this.#rest)) yield;
    this.#reload();
  }

  u8(): number {
    if (this.#at >= this.#end) throw this.damaged("unexpected end of data");
    return this.#bytes[this.#at++] as number;
  }

  /** Returns a view of bytes that is valid until the next {@link want}. */
  take(length: number): Uint8Array {
    if (length > this.available) throw this.damaged("unexpected end of data");
    const bytes = this.#bytes.subarray(this.#at, this.#at + length);
    this.#at += length;
    return bytes;
  }

  /** Reads and checks the final hash, after everything else was read. Throws ARCHIVE_DAMAGED if it is wrong. */
  *end(): Parsing {
    if (this.rest !== 0) throw this.damaged(`${countText(this.rest, "unexpected trailing byte")}`);
    this.#flush();
    while (this.#window.length < 8) yield;
    const stored = this.#window.kernels.view.getBigUint64(this.#window.start, true);
    if (stored !== this.#hash.digest()) throw this.damaged("checksum mismatch");
    this.#window.consume(8);
  }

  damaged(what: string): Error {
    return damaged(what, { entry: this.#name, offset: this.#window.consumedBytes + (this.#at - this.#window.start) });
  }

  #flush(): void {
    const read = this.#at - this.#window.start;
    this.#hash.update(this.#window.slice(0, read));
    this.#window.consume(read);
    this.#rest -= read;
  }

  #reload(): void {
    this.#bytes = this.#window.kernels.bytes;
    this.#at = this.#window.start;
    this.#end = this.#at + Math.min(this.#window.length, this.#rest);
  }
}
