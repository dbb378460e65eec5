import type { RelightError } from "../../errors.ts";
import { Handover } from "../../jetstream/handover.ts";
import { WorkerPool } from "../../system/workers/worker-pool.ts";
import { type TaskError, taskError, thrownBy } from "../../system/workers/worker-task.ts";
import { type ConversionSpec, type ConvertMessage, type ConvertOrder, Counter } from "./convert-protocol.ts";

const pool = new WorkerPool<ConvertOrder, ConvertMessage | TaskError>(import.meta.url, "./convert-worker", {
  resourceLimits: { maxYoungGenerationSizeMb: 3 },
});
/** How many slots the worker may fill while the reader uses all others. */
const ahead = 4;

/**
 * Converts a v2 archive to v1, or removes the deleted messages from a v1 archive. A worker does this while the result
 * is read. It can be read once. Throws ARCHIVE_DAMAGED.
 *
 * The pieces are in shared memory that is reused. A piece stays valid until {@link free} releases it, and the worker
 * waits while all memory is in use.
 */
export class ConvertedArchive implements AsyncIterable<Uint8Array> {
  readonly #shared: Int32Array;
  /** Sizes of the pieces in use. `#freed`: number of bytes that were freed. */
  readonly #used: number[] = [];
  #freed = 0;
  readonly #pieces = new Handover<Uint8Array>();
  /** Returns the worker to the pool. Set once it is done. */
  #release: (() => void) | undefined;
  /** Resolves when the worker has finished. */
  readonly #left: Promise<void>;
  /**
   * Resolves when the first piece is ready, or the conversion has ended. Wait for it before starting a restore: a v1
   * archive is read completely before the first piece, and a server gives up a restore after 5 s without data.
   */
  readonly ready: Promise<void>;

  private constructor(conversion: ConversionSpec, inUse: number) {
    const counters = new SharedArrayBuffer(Counter.size * 4);
    this.#shared = new Int32Array(counters);
    const lease = pool.lease();
    const ready = Promise.withResolvers<void>();
    const left = Promise.withResolvers<void>();
    this.ready = ready.promise;
    this.#left = left.promise;
    const end = (error?: RelightError): void => {
      if (error) this.#pieces.fail(error);
      else this.#pieces.end();
      ready.resolve();
      left.resolve();
    };
    let memory: SharedArrayBuffer | undefined;
    lease.onMessage = (message) => {
      if (message.kind === "pieces") {
        const { pieces } = message;
        memory = message.memory ?? memory;
        for (let at = 0; at < pieces.length; at += 2) {
          this.#pieces.push(new Uint8Array(memory as SharedArrayBuffer, pieces[at], pieces[at + 1]));
        }
        ready.resolve();
        return;
      }
      this.#release = lease.release;
      end(message.kind === "end" ? undefined : thrownBy(message, conversion.path));
    };
    lease.onFailure = (error) => end(thrownBy(taskError(error), conversion.path));
    lease.send({ ...conversion, counters, slots: inUse + ahead });
  }

  /** `inUse`: how many pieces the reader uses at once. */
  static start(conversion: ConversionSpec, { inUse }: { readonly inUse: number }): ConvertedArchive {
    return new ConvertedArchive(conversion, inUse);
  }

  /** Bytes of the source that were read, for progress. */
  get sourceBytes(): number {
    return Atomics.load(this.#shared, Counter.sourceKiB) * 1024;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void, undefined> {
    for (;;) {
      const piece = await this.#pieces.next();
      if (piece === undefined) return;
      this.#used.push(piece.length);
      yield piece;
    }
  }

  /** Iterates over the pieces, and frees each one when the next is requested. */
  async *oneByOne(): AsyncGenerator<Uint8Array, void, undefined> {
    let bytes = 0;
    for await (const piece of this) {
      bytes += piece.length;
      yield piece;
      this.free(bytes);
    }
  }

  /** Releases the memory of the first `bytes` bytes of the archive. */
  free(bytes: number): void {
    let pieces = 0;
    while (this.#used[pieces] !== undefined && this.#freed + (this.#used[pieces] as number) <= bytes) {
      this.#freed += this.#used[pieces++] as number;
    }
    if (pieces === 0) return;
    this.#used.splice(0, pieces);
    Atomics.add(this.#shared, Counter.freed, pieces);
    Atomics.notify(this.#shared, Counter.freed);
  }

  /** Stops the conversion. No piece may be in use any more, because the next conversion gets the memory. */
  async close(): Promise<void> {
    Atomics.store(this.#shared, Counter.cancelled, 1);
    Atomics.notify(this.#shared, Counter.freed);
    await this.#left;
    this.#release?.();
    this.#release = undefined;
  }
}
