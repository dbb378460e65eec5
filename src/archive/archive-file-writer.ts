import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import { V2Writer } from "../formats/archive/v2-writer.ts";
import { Kernels } from "../formats/kernels/kernels.ts";
import type { Description } from "../formats/natsarc/encode-natsarc.ts";
import type { SpoolFile } from "../system/files/spool-file.ts";

/** How many encoded bytes may wait for the disk. */
const waitingBytes = 4 * 1024 * 1024;
/** How many bytes to write at once. */
const writeBytes = 512 * 1024;

/** Writes a v2 archive into a file. */
export class ArchiveFileWriter {
  readonly #file: SpoolFile;
  /** Batches must be in the memory of these kernels. */
  readonly kernels: Kernels;
  readonly #writer: V2Writer;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #draining: Promise<void> | undefined;
  #error: unknown;

  /** `descriptions`: placeholders with the maximum length, which {@link finish} replaces. */
  constructor(file: SpoolFile, descriptions: readonly Description[], kernels = Kernels.create()) {
    this.#file = file;
    this.kernels = kernels;
    this.#writer = new V2Writer(kernels, { write: (piece) => this.#wait(piece) });
    this.#writer.begin(descriptions);
  }

  messages(batch: EntryBatch): void {
    if (this.#error !== undefined) throw this.#error;
    this.#writer.messages(batch);
    if (this.#waitingBytes >= writeBytes) void this.#drain();
  }

  /** Resolves when there is room for more. Throws FILE_SYSTEM if writing failed. */
  async room(): Promise<void> {
    while (this.#waitingBytes > waitingBytes && this.#error === undefined) await this.#drain();
    if (this.#error !== undefined) throw this.#error;
  }

  /** Writes the end of the archive, and replaces the placeholders at its beginning. */
  async finish(descriptions: readonly Description[]): Promise<void> {
    const head = this.#writer.end(descriptions);
    while (this.#waitingBytes > 0 && this.#error === undefined) await this.#drain();
    if (this.#error !== undefined) throw this.#error;
    await this.#file.rewriteStart(head);
  }

  /** Copies the piece, because the writer reuses its memory. */
  #wait(piece: Uint8Array): void {
    this.#waiting.push(piece.slice());
    this.#waitingBytes += piece.length;
  }

  /** Writes everything that waits. The next call throws the error, if there is one. */
  #drain(): Promise<void> {
    this.#draining ??= this.#write().finally(() => {
      this.#draining = undefined;
    });
    return this.#draining;
  }

  async #write(): Promise<void> {
    const pieces = this.#waiting;
    const bytes = this.#waitingBytes;
    this.#waiting = [];
    try {
      await this.#file.write(Buffer.concat(pieces, bytes));
    } catch (error) {
      this.#error ??= error;
    }
    this.#waitingBytes -= bytes;
  }
}
