import { createCipheriv, randomBytes } from "node:crypto";
import { type FileHandle, open } from "node:fs/promises";
import { freeMemory } from "../free-memory.ts";
import { fileSystemError } from "./staged-directory.ts";

/** Bytes after which a background flush starts, so that the last one is short. */
const flushEvery = 32 * 1024 * 1024;

/** A file that grows while it is received, and is durable when it is finished. Throws FILE_SYSTEM. */
export class SpoolFile implements AsyncDisposable {
  readonly path: string;
  /** Decrypts a temporary file. Undefined for any other. */
  readonly cipher: ScratchCipher | undefined;
  readonly #file: FileHandle;
  #bytes = 0;
  #flushed = 0;
  #flushing: Promise<void> | undefined;
  #flushError: unknown;
  #closed = false;

  private constructor(path: string, file: FileHandle, isTemporary: boolean) {
    this.path = path;
    this.#file = file;
    this.cipher = isTemporary ? new ScratchCipher() : undefined;
  }

  /** `isTemporary`: only this process reads the file, so it is encrypted and not flushed to disk. */
  static async create(path: string, { isTemporary = false } = {}): Promise<SpoolFile> {
    try {
      return new SpoolFile(path, await open(path, "wx", 0o600), isTemporary);
    } catch (error) {
      throw fileSystemError(`cannot create ${path}`, error);
    }
  }

  /** Bytes in the file. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Writes a block. Afterwards the caller may reuse its memory. */
  async write(block: Uint8Array): Promise<void> {
    if (this.#flushError !== undefined) throw fileSystemError(`cannot write ${this.path}`, this.#flushError);
    await this.#writeAt(block, this.#bytes);
    this.#bytes += block.length;
    if (!this.cipher && this.#bytes - this.#flushed >= flushEvery && this.#flushing === undefined) {
      this.#flushed = this.#bytes;
      this.#flushing = this.#file.datasync().then(
        () => {
          this.#flushing = undefined;
        },
        (error) => {
          this.#flushError = error;
          this.#flushing = undefined;
        },
      );
    }
  }

  /** Overwrites the beginning of the file. `bytes` must not be longer than what was written there. */
  rewriteStart(bytes: Uint8Array): Promise<void> {
    return this.#writeAt(bytes, 0);
  }

  async #writeAt(block: Uint8Array, position: number): Promise<void> {
    const bytes = this.cipher?.apply(block, position) ?? block;
    try {
      for (let at = 0; at < bytes.length;) {
        at += (await this.#file.write(bytes, at, bytes.length - at, position + at)).bytesWritten;
      }
    } catch (error) {
      throw fileSystemError(`cannot write ${this.path}`, error);
    }
    if (bytes !== block) freeMemory(bytes);
  }

  /** Makes everything durable and closes. */
  async finish(): Promise<void> {
    try {
      await this.#flushing;
      if (this.#flushError !== undefined) throw this.#flushError;
      if (!this.cipher) await this.#file.sync();
    } catch (error) {
      throw fileSystemError(`cannot write ${this.path}`, error);
    } finally {
      await this[Symbol.asyncDispose]();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await this.#flushing;
    await this.#file.close();
  }
}

const blockBytes = 16;

/**
 * Encrypts one temporary file with a key that exists only in this object, so what a crash leaves behind is unreadable.
 * It does not detect changes: the content must have checksums of its own.
 */
class ScratchCipher {
  readonly #key = randomBytes(32);

  /** Encrypts the bytes that belong at `position` of the file, or decrypts those that were read there. */
  apply(bytes: Uint8Array, position: number): Buffer {
    const counter = Buffer.alloc(blockBytes);
    counter.writeBigUInt64BE(BigInt(Math.floor(position / blockBytes)), 8);
    const cipher = createCipheriv("aes-256-ctr", this.#key, counter);
    cipher.update(new Uint8Array(position % blockBytes));
    return cipher.update(bytes);
  }
}
