import type { Kernels } from "../kernels/kernels.ts";
import { S2Encoder } from "../s2/s2-encoder.ts";
import { identifierChunk } from "../s2/s2-frames.ts";

/** "cmp", and the number of the S2 algorithm. */
const magic = [0x63, 0x6d, 0x70, 1];
const checksumBytes = 8;

/**
 * Compresses message blocks into the on-disk format of a stream with `compression: s2`: the magic, the original size as
 * a uvarint, an S2 stream, and the checksum of the last record, which stays uncompressed. Source: nats-server
 * server/filestore.go (`CompressionInfo`, `StoreCompression.Compress`).
 */
export class BlockCompressor {
  readonly #s2: S2Encoder;

  constructor(kernels: Kernels) {
    this.#s2 = new S2Encoder(kernels);
    // One encoder serves all blocks, and it emits the stream identifier only once.
    this.#s2.flush();
  }

  /** Returns the pieces of the block file. They are valid as long as `block` is. An incompressible block is unchanged. */
  compress(block: Uint8Array): Uint8Array[] {
    const header = [...magic];
    let size = block.length;
    for (; size >= 0x80; size >>>= 7) header.push((size & 0x7f) | 0x80);
    const pieces = [
      Uint8Array.of(...header, size),
      identifierChunk(),
      ...this.#s2.push(block.subarray(0, -checksumBytes)),
      ...this.#s2.flush(),
      block.subarray(-checksumBytes),
    ];
    return pieces.reduce((sum, piece) => sum + piece.length, 0) < block.length ? pieces : [block];
  }
}
