import { createCipheriv, randomBytes } from "node:crypto";

const blockBytes = 16;

/**
 * Encrypts one temporary file with a key that exists only in this object, so what a crash leaves behind is unreadable.
 * It does not detect changes: the content must have checksums of its own.
 */
export class ScratchCipher {
  readonly #key = randomBytes(32);

  /** Encrypts the bytes that belong at `position` of the file, or decrypts those that were read there. */
  apply(bytes: Uint8Array, position: number): Buffer {
    const counter = Buffer.alloc(blockBytes);
    counter.writeBigUInt64BE(BigInt(Math.floor(position / blockBytes)), 8);
    const cipher = createCipheriv("aes-256-ctr", this.#key, counter);
    cipher.update(new Uint8Array(position % blockBytes));
    return cipher.update(bytes);
  }
}
