import { blockKey } from "../filestore/highway-keys.ts";
import type { Kernels } from "../kernels/kernels.ts";
import { S2Encoder } from "../s2/s2-encoder.ts";
import type { EntryBatch } from "./archive-sink.ts";

export interface BlockTarget {
  /** These two make the key of the records' checksums. */
  readonly stream: string;
  readonly number: number;
  readonly compress: boolean;
}

export interface BuiltBlock {
  /** The size of its records. */
  readonly bytes: number;
  readonly lastSequence: number;
}

/** Records are written in parts of this size, which stay in the processor's cache. */
const partBytes = 256 * 1024;

/** Builds one block of a v1 archive as S2 chunks, apart from the archive. It fills every gap between its messages. */
export class BlockBuilder {
  readonly #kernels: Kernels;
  readonly #key: Uint8Array;
  readonly #s2: S2Encoder;
  readonly #write: (piece: Uint8Array) => void;
  readonly #built = { bytes: 0, lastSequence: 0 };
  #at: number;
  #capacity = partBytes;

  /** `write` receives the chunks in pieces, each valid only during the call. */
  constructor(kernels: Kernels, { stream, number, compress }: BlockTarget, write: (piece: Uint8Array) => void) {
    this.#kernels = kernels;
    this.#key = blockKey(stream, number);
    this.#s2 = new S2Encoder(kernels, { compress, blockSize: partBytes, continues: true });
    this.#write = write;
    this.#at = kernels.allocate(partBytes);
  }

  /** Adds messages in ascending order. */
  messages({ rows, count }: EntryBatch): void {
    const [kernels, built] = [this.#kernels, this.#built];
    kernels.setHighwayKey(this.#key);
    for (let row = 0; row < count; ) {
      const area = { out: this.#at, outEnd: this.#at + this.#capacity, maxFill: Number.POSITIVE_INFINITY };
      const part = kernels.buildRecords(rows, row, count, { ...area, last: built.lastSequence });
      if (part.count === 0) {
        this.#at = kernels.enlarge(this.#at, this.#capacity, 2 * this.#capacity);
        this.#capacity *= 2;
        continue;
      }
      row += part.count;
      built.bytes += part.next - this.#at;
      built.lastSequence = rows.sequence[row - 1] as number;
      this.#s2.pushTo(kernels.bytes.subarray(this.#at, part.next), this.#write);
    }
  }

  end(): BuiltBlock {
    this.#s2.flushTo(this.#write);
    return this.#built;
  }
}
