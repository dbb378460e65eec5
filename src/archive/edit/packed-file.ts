import type { Kernels } from "../../formats/kernels/kernels.ts";
import { S2Packer } from "../../formats/s2/s2-packer.ts";
import { PipeWriter, type SharedPipe } from "../../system/workers/shared-pipe.ts";
import { EditCounter, storeWritten } from "./edit-protocol.ts";
import { PieceFile } from "./piece-file.ts";

export interface PackedFileOptions {
  /** Passes blocks to another thread, which compresses them and appends them to the file. */
  readonly pipe: SharedPipe;
  /** A v1 archive is written in order. The beginning of a v2 archive may be replaced at the end. */
  readonly format: "v1" | "v2";
}

/**
 * Writes an archive from uncompressed blocks. It compresses them itself until another thread is ready to take over. For
 * small archives there is no other thread.
 */
export class PackedFile {
  readonly #file: PieceFile;
  readonly #pipe: PipeWriter;
  readonly #packer: S2Packer;
  readonly #counters: Int32Array;
  #made = 0;
  #handedOver = false;

  /** `kernels`: not shared with others. `counters`: see {@link EditCounter}. */
  constructor(path: string, kernels: Kernels, { pipe, format }: PackedFileOptions, counters: Int32Array) {
    this.#counters = counters;
    this.#file = new PieceFile(path, "wx", (bytes) => storeWritten(counters, bytes));
    this.#pipe = new PipeWriter(pipe);
    this.#packer = new S2Packer(kernels, (chunk) => this.#file.write(chunk));
    if (format === "v1") this.#readable();
  }

  /**
   * Writes the beginning of the file uncompressed. `likely`: it is probably final, so another thread may start to read.
   */
  writeHead(head: Uint8Array, likely: boolean): void {
    this.#file.write(head);
    this.#file.flush();
    if (likely) this.#readable();
  }

  /** Throws FILE_SYSTEM, and PipeBroken if the other thread has failed. */
  write(piece: Uint8Array): void {
    this.#made += piece.length;
    Atomics.store(this.#counters, EditCounter.madeKiB, Math.floor(this.#made / 1024));
    if (!this.#handedOver && this.#packer.betweenChunks && this.#pipe.hasReader) this.#handOver();
    if (this.#handedOver) this.#pipe.write(piece);
    else this.#packer.push(piece);
  }

  /** Waits for the other thread, replaces the first bytes with `head`, and syncs the file to disk. */
  finish(head: Uint8Array | undefined): void {
    this.#pipe.end();
    if (this.#handedOver) this.#pipe.waitForReader();
    else this.#file.flush();
    if (head) this.#file.replaceHead(head);
    this.#file.sync();
  }

  /** Closes the file. If it is not finished, the other thread stops. */
  close(): void {
    this.#pipe.break();
    this.#file.close();
  }

  #readable(): void {
    Atomics.store(this.#counters, EditCounter.readable, 1);
  }

  /** Lets the other thread append from now on. Everything before must be in the file first. */
  #handOver(): void {
    this.#file.flush();
    this.#handedOver = true;
  }
}
