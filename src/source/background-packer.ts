import { copyBytes } from "../system/workers/shared-pipe.ts";
import { WorkerPool } from "../system/workers/worker-pool.ts";
import { type TaskError, thrownBy } from "../system/workers/worker-task.ts";
import type { PackerAnswer } from "./packer-worker.ts";
import { PieceQueue } from "./piece-queue.ts";

/** For an archive that is smaller than this when compressed, starting a worker costs more than it saves. */
const startAfterBytes = 8 * 1024 * 1024;
/** A message block of 8 MiB, and what surrounds it. */
const usualSlotBytes = 9 * 1024 * 1024;

/** To bound memory, only one archive at a time gets a worker. */
let owner: BackgroundPacker | undefined;

/**
 * A `PieceQueue` for S2 chunks, whose stored chunks a worker compresses while the caller builds the next ones. Until
 * `isReady`, and so also if no worker starts, the caller must compress them itself. The checksums come from the caller,
 * so a server detects a chunk that the worker has damaged.
 */
export class BackgroundPacker implements Disposable {
  isReady = false;
  readonly #pool = new WorkerPool<Uint8Array, PackerAnswer>(import.meta.url, "./packer-worker", {
    resourceLimits: { maxYoungGenerationSizeMb: 1 },
  });
  readonly #input = new PieceQueue(0);
  readonly #output: PieceQueue;
  #writtenBytes = 0;
  #slot = new Uint8Array(new SharedArrayBuffer(0));
  #packing: Promise<PackerAnswer | TaskError> | undefined;

  /** A piece stays valid until `inUse` further ones were taken. */
  constructor(inUse: number) {
    this.#output = new PieceQueue(inUse);
  }

  write(bytes: Uint8Array): void {
    (this.isReady ? this.#input : this.#output).write(bytes);
    this.#writtenBytes += bytes.length;
    if (this.#writtenBytes < startAfterBytes || owner) return;
    owner = this;
    void this.#pool.run(this.#slot).then(({ kind }) => {
      this.isReady = kind === "packed";
    });
  }

  /** Yields whole chunks, one call behind what was written. Call it only between two chunks. */
  async *take(): AsyncGenerator<Uint8Array> {
    const { queuedBytes } = this.#input;
    if (queuedBytes > 0) {
      await this.#collect();
      if (this.#slot.length < queuedBytes)
        this.#slot = new Uint8Array(new SharedArrayBuffer(Math.max(queuedBytes, usualSlotBytes)));
      let at = 0;
      for (const piece of this.#input.take()) {
        copyBytes(piece, this.#slot, at);
        at += piece.length;
      }
      this.#packing = this.#pool.run(this.#slot.subarray(0, at));
    }
    yield* this.#output.take();
  }

  async *takeAll(): AsyncGenerator<Uint8Array> {
    yield* this.take();
    await this.#collect();
    yield* this.#output.take();
  }

  async #collect(): Promise<void> {
    const answer = await this.#packing;
    this.#packing = undefined;
    if (answer?.kind === "error") throw thrownBy(answer);
    if (answer) this.#output.write(this.#slot.subarray(0, answer.bytes));
  }

  [Symbol.dispose](): void {
    this.#pool.close();
    if (owner === this) owner = undefined;
  }
}
