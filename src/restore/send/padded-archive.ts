import { invalidChunk, paddingChunk } from "../../formats/s2/s2-frames.ts";
import { restoreCancelled } from "../../jetstream/restore-sender.ts";
import { type Context, clockOf } from "../../system/context.ts";

/** A server gives up a restore after 5 s without data. */
const paddingMs = 1_000;

interface Padding {
  readonly stream: string;
  /** Padding is valid only between two S2 chunks. Another archive passes as it is. */
  readonly isInChunks: boolean;
}

/** An archive that keeps the server waiting with S2 padding while its source stalls. */
export class PaddedArchive implements AsyncIterable<Uint8Array> {
  /** What the source threw. The archive then ended with an invalid chunk. */
  failure: { readonly error: unknown } | undefined;
  readonly #pieces: AsyncIterator<Uint8Array>;
  readonly #context: Context;
  readonly #padding: Padding;
  #coming: Promise<IteratorResult<Uint8Array>>;

  constructor(context: Context, pieces: AsyncIterable<Uint8Array>, padding: Padding) {
    this.#context = context;
    this.#pieces = pieces[Symbol.asyncIterator]();
    this.#padding = padding;
    this.#coming = this.#pieces.next();
  }

  /** Waits for the first piece. Throws what the source throws, and CANCELLED. */
  async ready(): Promise<void> {
    while (!(await this.#wait()));
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    const { isInChunks } = this.#padding;
    try {
      for (let next = await this.#wait(); !next?.done; next = await this.#wait()) {
        if (next) yield next.value;
        else if (isInChunks) yield paddingChunk();
        if (next) this.#coming = this.#pieces.next();
      }
    } catch (error) {
      if (!isInChunks || this.#context.signal?.aborted) throw error;
      // The server then gives up at once, and a cluster frees the name.
      this.failure = { error };
      yield invalidChunk();
    }
  }

  /** Ends the source without waiting for it: a store may never answer. */
  close(): void {
    this.#coming.catch(() => {});
    this.#pieces.return?.().catch(() => {});
  }

  /** The next piece, or undefined when padding is due. */
  #wait(): Promise<IteratorResult<Uint8Array> | undefined> {
    const { signal } = this.#context;
    if (signal?.aborted) throw restoreCancelled(this.#padding.stream, signal);
    return new Promise((resolve, reject) => {
      const stopTimer = clockOf(this.#context).after(paddingMs, () => resolve(undefined));
      this.#coming.then(resolve, reject).finally(stopTimer);
    });
  }
}
