import { closeSync, fstatSync, fsyncSync, openSync, writeSync } from "node:fs";
import { fileSystemError } from "../../system/files/file-system-error.ts";

/** A file with a write buffer for small pieces. All methods are synchronous, and throw FILE_SYSTEM. */
export class PieceFile {
  readonly #path: string;
  readonly #file: number;
  readonly #onWritten: (bytes: number) => void;
  readonly #pending = new Uint8Array(1024 * 1024);
  #used = 0;
  #written: number;
  #open = true;

  /** "wx" creates the file, and "a" appends to one. `onWritten` is called with its size. */
  constructor(path: string, flags: "wx" | "a", onWritten: (bytes: number) => void) {
    this.#path = path;
    this.#onWritten = onWritten;
    this.#file = this.#guarded(() => openSync(path, flags, 0o600));
    this.#written = this.#guarded(() => fstatSync(this.#file).size);
  }

  write(piece: Uint8Array): void {
    for (let at = 0; at < piece.length;) {
      const length = Math.min(this.#pending.length - this.#used, piece.length - at);
      this.#pending.set(piece.subarray(at, at + length), this.#used);
      this.#used += length;
      at += length;
      if (this.#used === this.#pending.length) this.flush();
    }
  }

  /** Writes the buffer to the file. */
  flush(): void {
    this.#guarded(() => {
      for (let at = 0; at < this.#used;) at += writeSync(this.#file, this.#pending, at, this.#used - at);
    });
    this.#written += this.#used;
    this.#used = 0;
    this.#onWritten(this.#written);
  }

  /** Overwrites the beginning of the file. */
  replaceHead(head: Uint8Array): void {
    this.#guarded(() => {
      for (let at = 0; at < head.length;) at += writeSync(this.#file, head, at, head.length - at, at);
    });
  }

  /** Syncs the file to disk, including what other threads have written. */
  sync(): void {
    this.#guarded(() => fsyncSync(this.#file));
  }

  close(): void {
    if (this.#open) closeSync(this.#file);
    this.#open = false;
  }

  #guarded<Result>(work: () => Result): Result {
    try {
      return work();
    } catch (error) {
      throw fileSystemError(`cannot write ${this.#path}`, error);
    }
  }
}
