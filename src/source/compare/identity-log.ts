import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { scratchDirectory } from "../../system/files/scratch-directory.ts";
import { SpoolFile } from "../../system/files/spool-file.ts";
import { ResourceStack } from "../../system/resource-stack.ts";

/** A record has the two halves of a time, a checksum, and the message's position in its input. */
export const recordWords = 4;

const blockRecords = 2_048;
const blockBytes = blockRecords * recordWords * Int32Array.BYTES_PER_ELEMENT;

/** The records of one input in one partition. A number is the position of a full block in the file. */
interface Bucket {
  readonly blocks: (Int32Array | number)[];
  tail: Int32Array;
  length: number;
}

/**
 * Collects the identities of messages by input and partition, and returns one partition at a time. With `spills`, full
 * blocks go to an encrypted temporary file, at 16 bytes for each message. Methods throw FILE_SYSTEM.
 */
export class IdentityLog implements AsyncDisposable {
  readonly #partitions: number;
  readonly #spills: boolean;
  readonly #buckets: Bucket[] = [];
  readonly #opened = new ResourceStack();
  /** The buckets with blocks that are not in the file yet. */
  readonly #unwritten = new Set<Bucket>();
  #file: { readonly writer: SpoolFile; readonly reader: FileHandle } | undefined;

  constructor({ partitions, spills }: { readonly partitions: number; readonly spills: boolean }) {
    this.#partitions = partitions;
    this.#spills = spills;
  }

  add(input: number, partition: number, timeLow: number, timeHigh: number, checksum: number, position: number): void {
    const index = input * this.#partitions + partition;
    this.#buckets[index] ??= { blocks: [], tail: new Int32Array(blockRecords * recordWords), length: 0 };
    const bucket = this.#buckets[index];
    const { tail, length } = bucket;
    tail[length] = timeLow;
    tail[length + 1] = timeHigh;
    tail[length + 2] = checksum;
    tail[length + 3] = position;
    bucket.length += recordWords;
    if (bucket.length < tail.length) return;
    bucket.blocks.push(tail);
    bucket.tail = new Int32Array(tail.length);
    bucket.length = 0;
    if (this.#spills) this.#unwritten.add(bucket);
  }

  /** Frees the memory of full blocks. */
  async spill(): Promise<void> {
    for (const { blocks } of this.#unwritten) {
      this.#file ??= await this.#openFile();
      const { writer } = this.#file;
      for (let index = blocks.findLastIndex(Number.isInteger) + 1; index < blocks.length; index++) {
        const block = blocks[index] as Int32Array;
        blocks[index] = writer.bytes;
        await writer.write(new Uint8Array(block.buffer));
      }
    }
    this.#unwritten.clear();
  }

  count(input: number, partition: number): number {
    const { blocks = [], length = 0 } = this.#buckets[input * this.#partitions + partition] ?? {};
    return blocks.length * blockRecords + length / recordWords;
  }

  /** Yields the records in the order in which they were added. */
  async *read(input: number, partition: number): AsyncGenerator<Int32Array> {
    const bucket = this.#buckets[input * this.#partitions + partition];
    if (!bucket) return;
    for (const block of bucket.blocks) yield typeof block === "number" ? await this.#readBlock(block) : block;
    yield bucket.tail.subarray(0, bucket.length);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#opened.disposeAsync();
  }

  async #openFile(): Promise<{ readonly writer: SpoolFile; readonly reader: FileHandle }> {
    const path = join(this.#opened.use(await scratchDirectory()).path, "identities");
    const writer = this.#opened.use(await SpoolFile.create(path, { isTemporary: true }));
    return { writer, reader: this.#opened.use(await open(path).catch(fileSystemFailure(`cannot open ${path}`))) };
  }

  async #readBlock(position: number): Promise<Int32Array> {
    const { writer, reader } = this.#file as { readonly writer: SpoolFile; readonly reader: FileHandle };
    const block = new Int32Array(blockRecords * recordWords);
    const bytes = new Uint8Array(block.buffer);
    await reader.read(bytes, 0, blockBytes, position).catch(fileSystemFailure(`cannot read ${writer.path}`));
    bytes.set(writer.cipher?.apply(bytes, position) ?? bytes);
    return block;
  }
}
