import { open } from "node:fs/promises";
import { join } from "node:path";
import { deserialize, serialize } from "node:v8";
import { RelightError } from "../../errors.ts";
import { type ScratchDirectory, scratchDirectory } from "../../system/files/scratch-directory.ts";
import { SpoolFile } from "../../system/files/spool-file.ts";

export interface PlainPublish {
  readonly subject: string;
  /** The header block. Empty if there is none. */
  readonly headers: Uint8Array;
  readonly payload: Uint8Array;
  /** It is a request to some service, which a `no_ack` stream records. */
  readonly isRequest: boolean;
}

/** A message that was published to the stream's subjects during a swap. */
export interface HeardPublish {
  /** Equal for the message as it was published and as the stream stores it. */
  readonly identity: string;
  /** Undefined if its publisher waits for an acknowledgement, and so knows whether it was stored. */
  readonly plain: PlainPublish | undefined;
}

/** About what the objects of one entry take in memory. */
const entryBytes = 400;
/** How many full blocks may wait for a slow disk. */
const maxUnwrittenBlocks = 16;

/**
 * A queue of publishes in bounded memory. Full blocks go to a temporary file whose key exists only in this process.
 * A subscription has no backpressure, so if the disk fails or cannot keep up, the spool stops accepting publishes.
 */
export class PublishSpool implements AsyncDisposable {
  /** How many publishes it has accepted. */
  length = 0;
  /** Why it accepts no more. */
  failure: unknown;
  readonly #blockBytes: number;
  readonly #written: { readonly position: number; readonly bytes: number }[] = [];
  readonly #unwritten: HeardPublish[][] = [];
  #current: HeardPublish[] = [];
  #currentBytes = 0;
  #writing: Promise<void> = Promise.resolve();
  #directory: ScratchDirectory | undefined;
  #file: SpoolFile | undefined;

  constructor(blockBytes = 4 * 1024 * 1024) {
    this.#blockBytes = blockBytes;
  }

  /** Returns false if the publish was dropped. */
  add(publish: HeardPublish): boolean {
    if (this.#unwritten.length >= maxUnwrittenBlocks)
      this.failure ??= new RelightError("FILE_SYSTEM", "messages arrived faster than the temporary file was written");
    if (this.failure !== undefined) return false;
    this.length++;
    this.#current.push(publish);
    this.#currentBytes += entryBytes + (publish.plain?.headers.length ?? 0) + (publish.plain?.payload.length ?? 0);
    if (this.#currentBytes < this.#blockBytes) return true;
    this.#unwritten.push(this.#current);
    this.#current = [];
    this.#currentBytes = 0;
    this.#writing = this.#writing.then(() => this.#writeOldest());
    return true;
  }

  /** A block that cannot be written stays in memory, with all later ones. */
  async #writeOldest(): Promise<void> {
    if (this.failure !== undefined) return;
    try {
      this.#directory ??= await scratchDirectory();
      this.#file ??= await SpoolFile.create(join(this.#directory.path, "publishes"), { isTemporary: true });
      const block = serialize(this.#unwritten[0]);
      const extent = { position: this.#file.bytes, bytes: block.length };
      await this.#file.write(block);
      this.#written.push(extent);
      this.#unwritten.shift();
    } catch (error) {
      this.failure = error;
    }
  }

  /** All publishes in blocks, oldest first. Nothing may be added meanwhile. Throws the errors of the file system. */
  async *blocks(): AsyncGenerator<readonly HeardPublish[]> {
    await this.#writing;
    if (this.#file?.cipher) {
      await using file = await open(this.#file.path);
      for (const { position, bytes } of this.#written) {
        const { buffer } = await file.read(Buffer.alloc(bytes), { position });
        yield deserialize(this.#file.cipher.apply(buffer, position)) as HeardPublish[];
      }
    }
    yield* this.#unwritten;
    yield this.#current;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#writing;
    await using _directory = this.#directory;
    await using _file = this.#file;
  }
}
