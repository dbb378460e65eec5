import type { Context } from "../../../system/context.ts";

const maxBytes = 8 * 1024 * 1024;

/** Runs many writes at a time, in bounded memory. The first one that throws stops the start of further ones. */
export class WriteWindow {
  readonly #most: number;
  readonly #context: Context;
  #count = 0;
  #bytes = 0;
  #failure: { readonly error: unknown } | undefined;
  #wake: (() => void) | undefined;

  constructor(context: Context, most: number) {
    this.#most = most;
    this.#context = context;
  }

  /** Resolves when the write has begun. Only one call may wait at a time. Throws the error of an earlier write. */
  async start(bytes: number, write: () => Promise<void>): Promise<void> {
    while (this.#count >= this.#most || (this.#count > 0 && this.#bytes + bytes > maxBytes)) await this.#oneEnded();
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
      while (this.#count > 0) await this.#oneEnded();
    }
    if (this.#failure) throw this.#failure.error;
  }

  #oneEnded(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}
