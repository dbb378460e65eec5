import { availableParallelism } from "node:os";
import { ChunkType } from "../formats/s2/s2-frames.ts";
import { copyBytes } from "../system/workers/shared-pipe.ts";
import { WorkerPool } from "../system/workers/worker-pool.ts";
import { type TaskError, thrownBy } from "../system/workers/worker-task.ts";
import type { CompressAnswer, CompressOrder } from "./s2-worker.ts";

/** A smaller archive is done before a worker would pay for its start. */
const workerAfterBytes = 8 * 1024 * 1024;

/** Each worker costs memory, so only one archive of the process has one. Concurrent archives compress inline. */
let isWorkerTaken = false;

/**
 * Moves the S2 compression of a large archive to a worker, which compresses one batch while the caller builds the next.
 * The caller's encoder must store its blocks uncompressed whenever {@link isInline} is false. It also computes their
 * checksums, so the server detects a block that was changed between the threads.
 */
export class BackgroundCompression implements Disposable {
  readonly #output: (bytes: Uint8Array) => void;
  #pool: WorkerPool<CompressOrder, CompressAnswer> | undefined;
  #compressedBytes = 0;
  #batch: Uint8Array = new Uint8Array();
  #batchLength = 0;
  /** The previous batch, which belongs to the worker until it answers. */
  #workerBatch: Uint8Array = new Uint8Array();
  #answer: Promise<CompressAnswer | TaskError> | undefined;

  /** `output` gets the archive in order, in views that are valid only during the call. */
  constructor(output: (bytes: Uint8Array) => void) {
    this.#output = output;
  }

  readonly isInline = (): boolean => this.#pool === undefined;

  readonly write = (bytes: Uint8Array): void => {
    if (this.isInline()) {
      // The encoder skips quickly through incompressible data, for which a worker would only cost memory.
      if (bytes[0] === ChunkType.compressed) this.#compressedBytes += bytes.length;
      this.#output(bytes);
      return;
    }
    const length = this.#batchLength + bytes.length;
    if (length > this.#batch.length) {
      // Pages that are never written take no memory, so the first allocation is generous.
      const larger = new Uint8Array(new SharedArrayBuffer(Math.max(2 * length, 16 * 1024 * 1024)));
      copyBytes(this.#batch.subarray(0, this.#batchLength), larger);
      this.#batch = larger;
    }
    copyBytes(bytes, this.#batch, this.#batchLength);
    this.#batchLength = length;
  };

  /** Outputs the previous batch and submits the current one. Call it only between two chunks. Throws if the worker fails. */
  async submit(): Promise<void> {
    if (!isWorkerTaken && this.#compressedBytes >= workerAfterBytes && availableParallelism() > 1) {
      isWorkerTaken = true;
      this.#pool = new WorkerPool(import.meta.url, "./s2-worker", { resourceLimits: { maxYoungGenerationSizeMb: 1 } });
    }
    // A v1 writer emits nothing until a block of 8 MiB is full. Waiting for the worker meanwhile would serialize the two.
    if (this.#batchLength === 0) return;
    await this.#outputAnswer();
    this.#answer = this.#pool?.run(this.#batch.subarray(0, this.#batchLength));
    [this.#batch, this.#workerBatch] = [this.#workerBatch, this.#batch];
    this.#batchLength = 0;
  }

  /** Outputs everything that was written. Throws if the worker fails. */
  async flush(): Promise<void> {
    await this.submit();
    await this.#outputAnswer();
  }

  [Symbol.dispose](): void {
    if (!this.#pool) return;
    this.#pool.close();
    isWorkerTaken = false;
  }

  async #outputAnswer(): Promise<void> {
    const answer = await this.#answer;
    this.#answer = undefined;
    if (answer?.kind === "error") throw thrownBy(answer);
    if (answer) this.#output(this.#workerBatch.subarray(0, answer.length));
  }
}
