import type { Context } from "../../../system/context.ts";

const maxBytes = 8 * 1024 * 1024;

/** Runs writes concurrently, with backpressure by count and size. After a failure, no further write starts. */
export class WriteWindow {
  readonly #maxWrites: number;
  readonly #context: Context;
  #count = 0;
  #bytes = 0;
  #failure: { readonly error: unknown } | undefined;
  #wake: (() => void) | undefined;

  constructor(context: Context, maxWrites: number) {
    this.#maxWrites = maxWrites;
    this.#context = context;
  }

  /** Resolves when the write has begun. Only one call may wait at a time. Throws the error of an earlier write. */
  async start(bytes: number, write: () => Promise<void>): Promise<void> {
    while (this.#count >= this.#maxWrites || (this.#count > 0 && this.#bytes + bytes > maxBytes))
      await this.#nextCompletion();
    if (this.#failure) throw this.#failure.error;
    this.#context.signal?.throwIfAborted();
    this.#count++;
    this.#bytes += bytes;
    void write()
      .catch((error: unknown) => {
        this.#failure ??= { error };
      })
      .then(() => {
        this.#count--;
        this.#bytes -= bytes;
        this.#wake?.();
      });
  }

  /** Runs `starting`, and waits for all writes that it has begun, also if it throws. */
  async run(starting: () => Promise<void>): Promise<void> {
    try {
      await starting();
    } finally {
      while (this.#count > 0) await this.#nextCompletion();
    }
    if (this.#failure) throw this.#failure.error;
  }

  #nextCompletion(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}
