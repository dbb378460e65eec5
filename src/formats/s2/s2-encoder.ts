import { Kernels } from "../kernels/kernels.ts";
import { blockHeadBytes, packBlock, packedRoom } from "./pack-block.ts";
import { ChunkType, identifierChunk, maskCrc, maxBlockBytes } from "./s2-frames.ts";

/** False stores blocks uncompressed, which every reader accepts. A function chooses for each block. */
export type Compress = boolean | (() => boolean);

export interface S2EncoderOptions {
  /** Decompressed size of a block, 1 byte to 4 MiB. Default 1 MiB, like the server's. */
  readonly blockSize?: number;
  /** Default true. */
  readonly compress?: Compress;
}

/** From this size on, an uncompressed piece is stored in chunks of its own, without copying. */
const ownChunkBytes = 64 * 1024;

/**
 * Incremental encoder of the S2 framing format, for the reader of klauspost/compress that nats-server uses. Returned
 * pieces are complete chunks in their own buffers. Pieces passed to `write` are views of the kernels' memory, valid
 * only during the call. Blocks that would shrink by less than a 32nd are stored.
 */
export class S2Encoder {
  readonly #kernels: Kernels;
  readonly #blockSize: number;
  readonly #compress: () => boolean;
  /** Address of the block's bytes, with room for a header before them. */
  readonly #block: number;
  /** Address of the compressed chunk. */
  readonly #packed: number;
  #have = 0;
  #begun = false;

  /**
   * @param kernels whose memory holds the block (about 2.2 block sizes); its own instance by default
   * @throws RangeError for a block size that readers do not accept
   */
  constructor(kernels: Kernels = Kernels.create(), options: S2EncoderOptions = {}) {
    const { blockSize = 1024 * 1024, compress = true } = options;
    if (!(Number.isInteger(blockSize) && blockSize >= 1 && blockSize <= maxBlockBytes)) {
      throw new RangeError(`S2 block size must be between 1 and ${maxBlockBytes} bytes, but found ${blockSize}`);
    }
    this.#kernels = kernels;
    this.#blockSize = blockSize;
    this.#compress = typeof compress === "function" ? compress : () => compress;
    this.#block = kernels.allocate(64 + blockSize) + 64;
    this.#packed = compress ? kernels.allocate(packedRoom(blockSize)) : 0;
  }

  /** Adds bytes and returns the chunks that are now complete. */
  push(bytes: Uint8Array): Uint8Array[] {
    return collect((write) => this.pushTo(bytes, write));
  }

  /** Adds bytes and passes the complete chunks to `write`. */
  pushTo(bytes: Uint8Array, write: (chunk: Uint8Array) => void): void {
    if (bytes.length >= ownChunkBytes && this.#isOurs(bytes) && !this.#compress()) {
      this.flushTo(write);
      this.#storeInPlace(bytes, write);
      return;
    }
    for (let at = 0; at < bytes.length;) {
      const count = Math.min(this.#blockSize - this.#have, bytes.length - at);
      this.#kernels.bytes.set(bytes.subarray(at, at + count), this.#block + this.#have);
      this.#have += count;
      at += count;
      if (this.#have === this.#blockSize) this.flushTo(write);
    }
  }

  /** Ends the current block early, so that the returned chunks contain everything pushed so far. */
  flush(): Uint8Array[] {
    return collect((write) => this.flushTo(write));
  }

  /** Like {@link flush}; also used at the end. */
  flushTo(write: (chunk: Uint8Array) => void): void {
    if (!this.#begun) write(identifierChunk());
    this.#begun = true;
    if (this.#have > 0) write(this.#chunk());
    this.#have = 0;
  }

  /** Ends the stream and returns the last chunks. An empty stream consists of its identifier. */
  end(): Uint8Array[] {
    return this.flush();
  }

  #isOurs(bytes: Uint8Array): boolean {
    return bytes.buffer === this.#kernels.bytes.buffer;
  }

  /** Stores bytes in the kernels' memory without copying: headers, and the bytes themselves between them. */
  #storeInPlace(stored: Uint8Array, write: (piece: Uint8Array) => void): void {
    const { bytes, view } = this.#kernels;
    const head = this.#block - blockHeadBytes;
    for (let at = 0; at < stored.length; at += this.#blockSize) {
      const block = stored.subarray(at, at + this.#blockSize);
      view.setUint32(head, ChunkType.uncompressed | ((block.length + 4) << 8), true);
      view.setUint32(head + 4, maskCrc(this.#kernels.crc32c(block.byteOffset, block.length)), true);
      write(bytes.subarray(head, this.#block));
      write(block);
    }
  }

  #chunk(): Uint8Array {
    const kernels = this.#kernels;
    const size = this.#have;
    const { bytes, view } = kernels;
    let begin = this.#packed;
    let end = this.#compress() ? packBlock(kernels, this.#block, size, begin) : 0;
    if (end === 0) {
      begin = this.#block - blockHeadBytes;
      end = this.#block + size;
      view.setUint32(begin, ChunkType.uncompressed | ((size + 4) << 8), true);
    }
    view.setUint32(begin + 4, maskCrc(kernels.crc32c(this.#block, size)), true);
    return bytes.subarray(begin, end);
  }
}

function collect(run: (write: (chunk: Uint8Array) => void) => void): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  run((chunk) => {
    chunks.push(chunk.slice());
  });
  return chunks;
}
