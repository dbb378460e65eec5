import { createCipheriv, createHash } from "node:crypto";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { MessageMark } from "./stream-record.ts";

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

/** How many messages at the end of a stream get a mark: a hash by which the next backup recognizes the stream. */
export const marked = 4;

/** A keyed hash of one message, with its sequence and time. */
export function hashMessage({ kernels, rows }: EntryBatch, row: number, hash: KeyedHash): string {
  const offset = rows.offset[row] as number;
  const subjectBytes = rows.nameLength[row] as number;
  const headerBytes = rows.headerLength[row] as number;
  const payloadBytes = rows.payloadLength[row] as number;
  const head = Buffer.from(
    `${rows.sequence[row]} ${rows.timestamp[row]} ${subjectBytes} ${headerBytes} ${payloadBytes}\n`,
  );
  return hash.of(head, kernels.bytes.subarray(offset, offset + subjectBytes + headerBytes + payloadBytes)).slice(0, 16);
}

/** Returns the marks of the last messages in a batch. */
export function lastMarks(batch: EntryBatch, hash: KeyedHash): readonly MessageMark[] {
  const from = Math.max(0, batch.count - marked);
  return Array.from({ length: batch.count - from }, (_, index) => {
    const row = from + index;
    return { sequence: batch.rows.sequence[row] as number, mark: hashMessage(batch, row, hash) };
  });
}
