import { open, statfs } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { ignoring } from "../../errors.ts";
import { freeMemory } from "../free-memory.ts";
import { fileSystemFailure } from "./file-system-error.ts";
import { scratchDirectory } from "./scratch-directory.ts";
import { SpoolFile } from "./spool-file.ts";

const maxMemoryBytes = 8 * 1024 * 1024;
/** A container's temporary volume may have a size limit that the file system does not show. */
const maxFileBytes = 1024 ** 3;

/** Returns the kept bytes, or undefined if the file has lost them. The caller must not change or free them. */
export type Spooled = () => Promise<Uint8Array | undefined>;

/**
 * Keeps blocks that would be expensive to read again: in memory, and then in an encrypted temporary file. It is best
 * effort. Once it is full or a write has failed, it keeps no more, and the caller falls back to the original.
 */
export class ByteSpool implements AsyncDisposable {
  readonly #resources = new AsyncDisposableStack();
  #memoryBytes = 0;
  #file: SpoolFile | undefined;
  #fileLimit = 0;
  #isFull = false;
  /** Serialises the writes. */
  #lastWrite: Promise<unknown> = Promise.resolve();

  /** Undefined if the bytes were not kept. Afterwards the caller may reuse their memory. */
  keep(bytes: Uint8Array): Promise<Spooled | undefined> {
    const kept = this.#lastWrite.then(async () => {
      const spooled = this.#isFull ? undefined : await this.#add(bytes).catch(ignoring("FILE_SYSTEM"));
      this.#isFull ||= !spooled;
      return spooled;
    });
    this.#lastWrite = kept.catch(() => {});
    return kept;
  }

  async #add(bytes: Uint8Array): Promise<Spooled | undefined> {
    const { length } = bytes;
    if (this.#memoryBytes + length <= maxMemoryBytes) {
      this.#memoryBytes += length;
      const copy = new Uint8Array(bytes);
      return async () => copy;
    }
    const file = this.#file ?? (await this.#createFile());
    const position = file.bytes;
    if (position + length > this.#fileLimit) return undefined;
    await file.write(bytes);
    return spooledInFile(file, position, length, crc32(bytes));
  }

  async #createFile(): Promise<SpoolFile> {
    const { bavail, bsize } = await statfs(tmpdir()).catch(fileSystemFailure(`cannot use ${tmpdir()}`));
    // The command's output may go to the same disk.
    this.#fileLimit = Math.min(maxFileBytes, (bavail * bsize) / 4);
    const { path } = this.#resources.use(await scratchDirectory());
    this.#file = this.#resources.use(await SpoolFile.create(join(path, "spool"), { isTemporary: true }));
    return this.#file;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isFull = true;
    await this.#lastWrite;
    await this.#resources.disposeAsync();
  }
}

/** A function of its own, so that the closure does not keep the block alive. */
function spooledInFile({ path, cipher }: SpoolFile, position: number, length: number, checksum: number): Spooled {
  return async () => {
    const stored = new Uint8Array(length);
    try {
      await using file = await open(path);
      await file.read(stored, 0, length, position);
    } catch {
      return undefined;
    }
    const bytes = cipher?.apply(stored, position);
    freeMemory(stored);
    return bytes && crc32(bytes) === checksum ? bytes : undefined;
  };
}
