import { BlockCompressor } from "../filestore/block-compressor.ts";
import { emptyBlockIndex } from "../filestore/block-index.ts";
import { encodeConsumerState } from "../filestore/consumer-state.ts";
import { blockKey, checksumText, consumerKey, streamHashKey } from "../filestore/highway-keys.ts";
import { serverJson } from "../json/server-json.ts";
import type { Kernels } from "../kernels/kernels.ts";
import { type Compress, S2Encoder } from "../s2/s2-encoder.ts";
import { tarPadding } from "../tar/tar-header.ts";
import { tarEnd, tarFileHeader } from "../tar/tar-writer.ts";
import type { ArchivedConsumer } from "./archive-report.ts";
import type { EntryBatch } from "./archive-sink.ts";
import { SourceProgress } from "./source-progress.ts";
import { StoreIndex } from "./store-index.ts";

export interface V1WriterOptions {
  /** The new stream's configuration, with only the fields that its server knows. */
  readonly config: { readonly name: string; readonly [key: string]: unknown };
  /** RFC 3339. */
  readonly created: string;
  /** False stores S2 blocks uncompressed, for links that are faster than compression. Default true. */
  readonly compress?: Compress | undefined;
  /** Compress the message blocks as a server does on disk. Only servers can read such an archive. Default false. */
  readonly compressBlocks?: boolean | undefined;
  /** Store the last sequence of an empty stream as nats-server 2.9 does, which cannot read it from a record. */
  readonly emptyAsIn29?: boolean | undefined;
  /**
   * Add an `index.db`, so that servers from 2.10 on need not read all blocks before the stream is ready. It is left out
   * if it would be large or not exact: see {@link StoreIndex}. Default false.
   */
  readonly index?: boolean | undefined;
  /** Make the server rewrite that index soon, which an encrypted store then encrypts. Default false. */
  readonly forcesIndexRewrite?: boolean | undefined;
  /** Called if an index is written, with the last sequence of each block. */
  readonly onIndex?: ((blockEnds: readonly number[]) => void) | undefined;
  /**
   * Store how far the stream has copied its sources: the origins that were restored with it, and their last sequences.
   * For servers from 2.15 on. See {@link SourceProgress}.
   */
  readonly restoredOrigins?: Readonly<Record<string, number>> | undefined;
  /** Receives the archive in pieces, each valid only during the call. */
  readonly write: (piece: Uint8Array) => void;
}

/** Size at which a block ends, as in nats-server. */
const blockBytes = 8 * 1024 * 1024;

/** The last block stays uncompressed, so it must not be larger than in a bucket or a work queue, which use this size. */
const compressedBlockBytes = 4 * 1024 * 1024;

/** Gaps up to this size are filled inside a block. A larger gap starts a new block, where it costs nothing. */
export const maxFill = 1024;

const encoder = new TextEncoder();

/**
 * Writes the smallest v1 archive that every server from 2.9 on accepts: configuration, blocks and consumers, without
 * index or tombstones. Call {@link messages} in ascending order, then {@link end} with the last sequence and the
 * consumers. Source: nats-server server/filestore.go (`streamSnapshot`), server/stream.go (`RestoreStream`);
 * docs/design/v1.md.
 */
export class V1Writer {
  readonly #kernels: Kernels;
  readonly #options: V1WriterOptions;
  readonly #s2: S2Encoder;
  readonly #compressor: BlockCompressor | undefined;
  /** The memory in which one block after another is built. */
  #start: number;
  #end: number;
  #at: number;
  #number = 1;
  #scratch: { readonly at: number; readonly bytes: number } | undefined;
  /** Key of the current block; undefined until it is needed. */
  #key: Uint8Array | undefined;
  /** Last sequence in the current block, 0 if it is empty. */
  #last = 0;
  #lastTime = 0n;
  /** Checksum of the last record of the last block. */
  #lastChecksum = 0n;
  readonly #index: StoreIndex | undefined;
  readonly #sources: SourceProgress | undefined;

  /** `kernels`: the ones whose memory contains the batches. */
  constructor(kernels: Kernels, options: V1WriterOptions) {
    this.#kernels = kernels;
    this.#options = options;
    this.#s2 = new S2Encoder(kernels, { compress: options.compress ?? true });
    if (options.compressBlocks) this.#compressor = new BlockCompressor(kernels);
    const capacity = options.compressBlocks ? compressedBlockBytes : blockBytes;
    this.#start = kernels.allocate(capacity);
    this.#end = this.#start + capacity;
    this.#at = this.#start;
    const { config, created } = options;
    if (options.index && isIndexable(config)) this.#index = new StoreIndex(kernels);
    if (options.restoredOrigins) this.#sources = new SourceProgress(options.restoredOrigins);
    const meta = encoder.encode(serverJson({ Created: created, ...config }));
    this.#file("meta.inf", meta);
    this.#file("meta.sum", encoder.encode(this.#sum(streamHashKey(config.name), meta)));
  }

  /** Adds live messages from a walk through a v2 archive. */
  messages(batch: EntryBatch): void {
    this.#sources?.messages(batch);
    const { rows, count } = batch;
    for (let row = 0; row < count;) {
      this.#useKey();
      const built = this.#kernels.buildRecords(rows, row, count, {
        out: this.#at,
        outEnd: this.#end,
        last: this.#last,
        maxFill,
      });
      if (built.count > 0) this.#index?.records(rows, row, row + built.count, this.#number);
      row += built.count;
      this.#at = built.next;
      if (built.count > 0) {
        this.#last = rows.sequence[row - 1] as number;
        this.#lastTime = rows.timestamp[row - 1] as bigint;
      }
      if (built.stop === "end") continue;
      if (this.#at > this.#start) this.#endBlock(this.#compressor);
      else
        this.#makeRoomFor((rows.nameLength[row] ?? 0) + (rows.headerLength[row] ?? 0) + (rows.payloadLength[row] ?? 0));
    }
  }

  /**
   * Writes the rest: the stream's last sequence and its time if it is after the last message, the consumers and the
   * end. A time before the last message's is ignored, as times never decrease in a block.
   */
  end(lastSequence: number, lastTime: bigint, consumers: readonly ArchivedConsumer[]): void {
    const nothing = this.#number === 1 && this.#at === this.#start;
    if (nothing && lastSequence > 0 && this.#options.emptyAsIn29) {
      this.#file("msgs/1.idx", emptyBlockIndex(lastSequence));
      this.#file("msgs/1.blk", new Uint8Array(0));
    } else if (lastSequence > this.#last) {
      this.#index?.giveUp();
      // Servers list every missing sequence of a block, so a large gap starts a new block.
      if (this.#last > 0 && lastSequence - this.#last > maxFill) this.#endBlock();
      // 2.10 takes the sequences before a lone skip record for live ones.
      const first = this.#last > 0 ? this.#last + 1 : lastSequence;
      const bytes = 30 * (lastSequence - first + 1);
      if (this.#at + bytes > this.#end) this.#makeRoomFor(bytes);
      this.#useKey();
      const time = lastTime > this.#lastTime ? lastTime : this.#lastTime;
      for (let sequence = first; sequence <= lastSequence; sequence++)
        this.#at = this.#kernels.buildSkipped(this.#at, sequence, time);
    }
    if (this.#at > this.#start) this.#endBlock();
    this.#writeIndex();
    const sources = this.#sources?.encode(lastSequence);
    if (sources) this.#file("sources.db", sources);
    for (const consumer of consumers) this.#consumer(consumer);
    this.#push(tarEnd());
    this.#s2.flushTo(this.#options.write);
  }

  /** Pass no compressor for the last block with messages, because the server may append to it. */
  #endBlock(compressor?: BlockCompressor): void {
    this.#index?.blockEnd(this.#number, this.#at - this.#start);
    const records = this.#kernels.bytes.subarray(this.#start, this.#at);
    const pieces = compressor?.compress(records) ?? [records];
    const size = pieces.reduce((sum, piece) => sum + piece.length, 0);
    this.#lastChecksum = this.#kernels.view.getBigUint64(this.#at - 8, true);
    this.#push(tarFileHeader({ name: `msgs/${this.#number}.blk`, size }));
    for (const piece of pieces) this.#push(piece);
    this.#push(new Uint8Array(tarPadding(size)));
    this.#at = this.#start;
    this.#last = 0;
    this.#number++;
    this.#key = undefined;
  }

  /** The walk that supplies the messages may have set another key. */
  #useKey(): void {
    this.#key ??= blockKey(this.#options.config.name, this.#number);
    this.#kernels.setHighwayKey(this.#key);
  }

  #makeRoomFor(bytes: number): void {
    const used = this.#at - this.#start;
    // A single message can be larger than a normal block.
    const capacity = this.#end - this.#start;
    const wanted = Math.max(capacity + blockBytes, used + bytes + 1024);
    this.#start = this.#kernels.enlarge(this.#start, capacity, wanted);
    this.#end = this.#start + wanted;
    this.#at = this.#start + used;
  }

  #consumer({ name, config, created, state }: ArchivedConsumer): void {
    const stream = this.#options.config.name;
    const meta = encoder.encode(serverJson({ Created: created ?? this.#options.created, Name: name, ...config }));
    this.#file(`obs/${name}/meta.inf`, meta);
    this.#file(`obs/${name}/meta.sum`, encoder.encode(this.#sum(consumerKey(stream, name), meta)));
    if (state) this.#file(`obs/${name}/o.dat`, encodeConsumerState(state));
  }

  #writeIndex(): void {
    const index = this.#index?.encode(this.#lastChecksum, this.#options.forcesIndexRewrite);
    if (!this.#index || !index) return;
    this.#options.onIndex?.(this.#index.blockEnds);
    const file = new Uint8Array(index.length + 8);
    file.set(index);
    const hash = this.#hash(streamHashKey(this.#options.config.name), index);
    new DataView(file.buffer).setBigUint64(index.length, hash, true);
    this.#file("msgs/index.db", file);
  }

  #sum(key: Uint8Array, content: Uint8Array): string {
    return checksumText(this.#hash(key, content));
  }

  #hash(key: Uint8Array, content: Uint8Array): bigint {
    // One buffer for all, as there can be thousands of consumers.
    this.#scratch ??= { at: this.#kernels.allocate(content.length), bytes: content.length };
    if (content.length > this.#scratch.bytes) {
      const bytes = Math.max(content.length, 2 * this.#scratch.bytes);
      this.#scratch = { at: this.#kernels.enlarge(this.#scratch.at, 0, bytes), bytes };
    }
    const { at } = this.#scratch;
    this.#kernels.bytes.set(content, at);
    this.#kernels.setHighwayKey(key);
    return this.#kernels.highway64(at, content.length);
  }

  #file(name: string, content: Uint8Array): void {
    this.#push(tarFileHeader({ name, size: content.length }));
    this.#push(content);
    this.#push(new Uint8Array(tarPadding(content.length)));
  }

  #push(bytes: Uint8Array): void {
    this.#s2.pushTo(bytes, this.#options.write);
  }
}

/** False if a server stores more about messages than their content, or does not track their subjects. */
function isIndexable(config: V1WriterOptions["config"]): boolean {
  if (config.allow_msg_ttl === true || config.allow_msg_schedules === true) return false;
  const listed = (value: unknown): boolean => Array.isArray(value) && value.length > 0;
  return listed(config.subjects) || listed(config.sources) || Boolean(config.mirror);
}
