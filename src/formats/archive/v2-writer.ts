import { ByteWriter } from "../byte-writer.ts";
import type { Kernels } from "../kernels/kernels.ts";
import { type Description, descriptionBytes, natsarcHead } from "../natsarc/encode-natsarc.ts";
import { type Compress, S2Encoder } from "../s2/s2-encoder.ts";
import type { EntryBatch } from "./archive-sink.ts";

export interface V2WriterOptions {
  /** False stores S2 blocks uncompressed. Default true. */
  readonly compress?: Compress | undefined;
  /** Receives the archive in pieces, each valid only during the call. */
  readonly write: (piece: Uint8Array) => void;
  /** Receives the output of `begin` instead of `write`. It is valid until `end`. */
  readonly writeHead?: ((head: Uint8Array) => void) | undefined;
}

/**
 * Decoded size of an S2 block. A server stores the messages of one block before it reads on. If it syncs each message
 * to disk, it gives up a restore after 5 s without progress, so blocks are small.
 */
const blockSize = 64 * 1024;

/** Size of an entry's header and of what kernels may overwrite after it. */
const headBytes = 64;

const bufferBytes = 256 * 1024;

/**
 * Writes a v2 archive. Call {@link begin}, then {@link messages} in ascending order, then {@link end}.
 *
 * The head before the messages contains their number, which is sometimes known only at the end. Then `begin` writes a
 * head with the longest possible or the likely numbers, and `end` returns the true head, of the same length and for the
 * same place. To keep the length, the head is a separate, uncompressed S2 stream; readers join consecutive S2 streams.
 * Source: nats-server server/archive/archive.go; docs/design/v2.md.
 */
export class V2Writer {
  readonly #kernels: Kernels;
  readonly #options: V2WriterOptions;
  readonly #s2: S2Encoder;
  #buffer: number;
  #capacity = bufferBytes;
  #sizes: readonly number[] = [];
  #begun: Uint8Array = new Uint8Array(0);
  #headStands = false;

  /** `kernels`: the ones whose memory contains the batches. */
  constructor(kernels: Kernels, options: V2WriterOptions) {
    this.#kernels = kernels;
    this.#options = options;
    this.#s2 = new S2Encoder(kernels, { blockSize, compress: options.compress ?? true });
    this.#buffer = kernels.allocate(bufferBytes);
  }

  /**
   * `longest`: the state, then the consumers, each as long as it can become. `likely`: their expected content, no
   * longer.
   */
  begin(longest: readonly Description[], likely = longest): void {
    this.#sizes = longest.map(descriptionBytes);
    // Names and S2 frames add a little.
    const head = new ByteWriter(this.#sizes.reduce((sum, size) => sum + size + Math.ceil(size / 1024) + 256, 0));
    this.#head(likely, (chunk) => head.bytes(chunk));
    this.#begun = head.finish();
    const { write, writeHead = write } = this.#options;
    writeHead(this.#begun);
  }

  /** Adds live messages from a reader. */
  messages({ rows, count }: EntryBatch): void {
    for (let row = 0; row < count;) {
      const area = { out: this.#buffer, outEnd: this.#buffer + this.#capacity };
      const built = this.#kernels.buildEntries(rows, row, count, area);
      row += built.count;
      if (built.count > 0) {
        this.#s2.pushTo(this.#kernels.bytes.subarray(this.#buffer, built.next), this.#options.write);
      } else {
        const { nameLength, headerLength, payloadLength } = rows;
        const size = (nameLength[row] ?? 0) + (headerLength[row] ?? 0) + (payloadLength[row] ?? 0) + headBytes;
        // Double it, as replaced memory is never freed.
        const capacity = Math.max(size, this.#capacity * 2);
        this.#buffer = this.#kernels.enlarge(this.#buffer, this.#capacity, capacity);
        this.#capacity = capacity;
      }
    }
  }

  /** After `end`: whether the output of `begin` is already the true head. */
  get headStands(): boolean {
    return this.#headStands;
  }

  /**
   * Writes the end, and returns the head for the beginning. `descriptions` must have the same number and order as
   * before.
   */
  end(descriptions: readonly Description[]): Uint8Array {
    this.#s2.pushTo(new Uint8Array(5), this.#options.write);
    this.#s2.flushTo(this.#options.write);
    // The first head is overwritten, as a second one can take tens of megabytes.
    const head = this.#begun;
    let at = 0;
    this.#headStands = true;
    this.#head(descriptions, (chunk) => {
      for (let index = 0; this.#headStands && index < chunk.length; index++) {
        this.#headStands = chunk[index] === head[at + index];
      }
      head.set(chunk, at);
      at += chunk.length;
    });
    return head;
  }

  #head(descriptions: readonly Description[], write: (chunk: Uint8Array) => void): void {
    const s2 = new S2Encoder(this.#kernels, { blockSize, compress: false });
    for (const piece of natsarcHead(descriptions, this.#sizes)) s2.pushTo(piece, write);
    s2.flushTo(write);
  }
}
