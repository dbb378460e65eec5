import { invalidChunk, paddingChunk } from "../../formats/s2/s2-frames.ts";
import { restoreCancelled } from "../../jetstream/restore-sender.ts";

/** A server gives up a restore after 5 s without data. */
const paddingMs = 1_000;

interface PaddingOptions {
  readonly stream: string;
  /** Padding is valid only between two S2 chunks. Another archive passes as it is. */
  readonly isInChunks: boolean;
  readonly signal: AbortSignal | undefined;
}

/** An archive that keeps the server waiting with S2 padding while its source stalls. */
export class PaddedArchive implements AsyncIterable<Uint8Array> {
  /** What the source threw. The archive then ended with an invalid chunk. */
  failure: { readonly error: unknown } | undefined;
  readonly #pieces: AsyncIterator<Uint8Array>;
  readonly #options: PaddingOptions;
  #coming: Promise<IteratorResult<Uint8Array>>;

  constructor(pieces: AsyncIterable<Uint8Array>, options: PaddingOptions) {
    this.#pieces = pieces[Symbol.asyncIterator]();
    this.#options = options;
    this.#coming = this.#pieces.next();
  }

  /** Waits for the first piece. Throws what the source throws, and CANCELLED. */
  async ready(): Promise<void> {
    while (!(await this.#wait()));
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    const { isInChunks, signal } = this.#options;
    try {
      for (let next = await this.#wait(); !next?.done; next = await this.#wait()) {
        if (next) yield next.value;
        else if (isInChunks) yield paddingChunk();
        if (next) this.#coming = this.#pieces.next();
      }
    } catch (error) {
      if (!isInChunks || signal?.aborted) throw error;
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
    const { stream, signal } = this.#options;
    if (signal?.aborted) throw restoreCancelled(stream, signal);
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => resolve(undefined), paddingMs);
      this.#coming.then(resolve, reject).finally(() => clearTimeout(timer));
    });
  }
}
