import { createCipheriv, createHash } from "node:crypto";

/**
 * Generates incompressible bytes, the same ones for the same seed on every machine. `next(size)` returns the next ones.
 * Encrypts zeros with a stream cipher, which makes gigabytes a second.
 */
export class RandomBytes {
  readonly #cipher: ReturnType<typeof createCipheriv>;

  constructor(seed: string | number) {
    const key = createHash("sha256").update(`relight ${seed}`).digest();
    this.#cipher = createCipheriv("aes-256-ctr", key, Buffer.alloc(16));
  }

  next(size: number): Uint8Array {
    return this.#cipher.update(new Uint8Array(size));
  }
}
