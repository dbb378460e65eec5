import type { Kernels } from "../kernels/kernels.ts";
import { blockHeadBytes, packBlock, packedRoom } from "./pack-block.ts";
import { ChunkType } from "./s2-frames.ts";

/** Size of a chunk's type and length. */
const frameBytes = 4;
/** Bytes before a chunk that align the block in it. */
const before = 64 - blockHeadBytes;
const usualChunk = 1024 * 1024 + blockHeadBytes;

/**
 * Compresses an S2 stream whose blocks are stored uncompressed. A block's checksum covers its decompressed bytes, so it
 * is copied, and reading the result reveals a block that was changed on the way here. Blocks are independent, so this
 * can run in its own thread.
 */
export class S2Packer {
  readonly #kernels: Kernels;
  readonly #write: (chunk: Uint8Array) => void;
  #area: number;
  #room = usualChunk;
  /** Address of the compressed chunk. */
  #packed: number;
  #have = 0;
  #length = 0;

  /** `write` receives complete chunks, valid only during the call. */
  constructor(kernels: Kernels, write: (chunk: Uint8Array) => void) {
    this.#kernels = kernels;
    this.#write = write;
    this.#area = kernels.allocate(before + usualChunk);
    this.#packed = kernels.allocate(packedRoom(usualChunk));
  }

  /** Whether no partial chunk is waiting. */
  get betweenChunks(): boolean {
    return this.#have === 0;
  }

  /** Adds bytes of the stream, cut anywhere. They must come from our own encoder, and are not verified. */
  push(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      const wanted = this.#have < frameBytes ? frameBytes : frameBytes + this.#length;
      const count = Math.min(wanted - this.#have, bytes.length - at);
      this.#kernels.bytes.set(bytes.subarray(at, at + count), this.#area + before + this.#have);
      this.#have += count;
      at += count;
      if (this.#have === frameBytes) this.#begin();
      if (this.#have >= frameBytes && this.#have === frameBytes + this.#length) this.#complete();
    }
  }

  #begin(): void {
    this.#length = this.#kernels.view.getUint32(this.#area + before, true) >>> 8;
    const wanted = frameBytes + this.#length;
    if (wanted <= this.#room) return;
    this.#area = this.#kernels.enlarge(this.#area, before + this.#room, before + wanted);
    this.#packed = this.#kernels.allocate(packedRoom(wanted));
    this.#room = wanted;
  }

  #complete(): void {
    const { bytes, view } = this.#kernels;
    const chunk = this.#area + before;
    const whole = this.#have;
    this.#have = 0;
    if (bytes[chunk] === ChunkType.uncompressed && whole > blockHeadBytes) {
      const end = packBlock(this.#kernels, chunk + blockHeadBytes, whole - blockHeadBytes, this.#packed);
      if (end > 0) {
        view.setUint32(this.#packed + frameBytes, view.getUint32(chunk + frameBytes, true), true);
        this.#write(bytes.subarray(this.#packed, end));
        return;
      }
    }
    this.#write(bytes.subarray(chunk, chunk + whole));
  }
}
