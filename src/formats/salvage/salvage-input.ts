import type { Kernels } from "../kernels/kernels.ts";
import { S2Encoder } from "../s2/s2-encoder.ts";
import { tarPadding } from "../tar/tar-header.ts";
import { tarEnd, tarFile, tarFileHeader } from "../tar/tar-writer.ts";
import { type Parsing, Window } from "../window.ts";
import type { SalvageDamage } from "./salvage-report.ts";

/** How many bytes are kept to search for readable data after damage. */
export const maxHeldBytes = 64 * 1024 * 1024;

/** The decoded bytes for the parsers of a salvage. Some may be wrong, and they may end anywhere. */
export class SalvageInput {
  readonly window: Window;
  readonly damages: SalvageDamage[] = [];
  /** No more bytes will come. */
  ended = false;
  /** The number of lost bytes is a guess, so the following data may have lost its alignment. */
  unaligned = false;
  /** Ranges of decoded bytes without a valid checksum of the compression: `[from, to)`, ascending. */
  readonly #suspects: [from: number, to: number][] = [];

  constructor(kernels: Kernels) {
    this.window = new Window(kernels);
  }

  /** Marks the next bytes of the window, up to `to`, as possibly wrong. */
  suspect(from: number, to: number): void {
    const before = this.#suspects.at(-1);
    if (before && before[1] === from) before[1] = to;
    else this.#suspects.push([from, to]);
  }

  /** Whether any of the `bytes` bytes at a decoded offset may be wrong. */
  isSuspect(offset: number, bytes: number): boolean {
    return this.#suspects.some(([from, to]) => from < offset + bytes && offset < to);
  }

  damage(damage: SalvageDamage): void {
    this.damages.push(damage);
  }

  /** Waits for `bytes` bytes. Returns how many there are, which is less only at the end of the input. */
  *upTo(bytes: number): Parsing<number> {
    while (this.window.length < bytes && !this.ended) yield;
    return Math.min(this.window.length, bytes);
  }

  /** Skips `bytes` bytes as they arrive, or the rest. */
  *pass(bytes: number): Parsing {
    for (let rest = bytes; rest > 0;) {
      const have = yield* this.upTo(1);
      if (have === 0) return;
      const count = Math.min(rest, this.window.length);
      this.window.consume(count);
      rest -= count;
    }
  }
}

/** Writes the salvaged data as an intact archive. It is uncompressed, as it is read once and then deleted. */
export class RepairedArchive {
  readonly #s2: S2Encoder;
  readonly #write: (piece: Uint8Array) => void;

  /** `write` receives the archive in pieces, each valid only during the call. */
  constructor(kernels: Kernels, write: (piece: Uint8Array) => void) {
    this.#s2 = new S2Encoder(kernels, { compress: false });
    this.#write = write;
  }

  /** Writes bytes unchanged. */
  bytes(bytes: Uint8Array): void {
    this.#s2.pushTo(bytes, this.#write);
  }

  /** Writes a file into the tar. */
  file(name: string, content: Uint8Array): void {
    this.bytes(tarFile(name, content));
  }

  /** Writes a file that consists of several pieces into the tar. */
  fileOf(name: string, pieces: readonly Uint8Array[]): void {
    const size = pieces.reduce((sum, piece) => sum + piece.length, 0);
    this.bytes(tarFileHeader({ name, size }));
    for (const piece of pieces) this.bytes(piece);
    this.bytes(new Uint8Array(tarPadding(size)));
  }

  endTar(): void {
    this.bytes(tarEnd());
    this.end();
  }

  end(): void {
    this.#s2.flushTo(this.#write);
  }
}
