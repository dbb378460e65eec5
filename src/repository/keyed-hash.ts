import { createCipheriv, createHash } from "node:crypto";

/**
 * Identifies content by a hash that requires the repository's key. BLAKE2b takes the key as a prefix and is fast on
 * every machine. SHA-256 is four times slower without processor support.
 */
export class KeyedHash {
  readonly #key: Buffer;

  constructor(secret: string) {
    this.#key = createHash("blake2b512").update("relight names\n").update(secret).digest();
  }

  /**
   * Hashes a segment as BLAKE2b of a Poly1305 tag, which is several times faster. The tag stays secret, and nobody can
   * construct a collision without the key.
   */
  ofSegment(content: Uint8Array): string {
    const tagging = createCipheriv("chacha20-poly1305", this.#key.subarray(0, 32), Buffer.alloc(12), {
      authTagLength: 16,
    });
    tagging.setAAD(content, { plaintextLength: 0 });
    tagging.final();
    return this.of(tagging.getAuthTag());
  }

  /** 32 hexadecimal digits. */
  of(...parts: readonly Uint8Array[]): string {
    const hash = createHash("blake2b512").update(this.#key);
    for (const part of parts) hash.update(part);
    return hash.digest("hex").slice(0, 32);
  }
}
