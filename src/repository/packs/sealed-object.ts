import { createCipheriv, createDecipheriv, createSecretKey, type KeyObject, randomBytes } from "node:crypto";
import { crc32 } from "node:zlib";
import { RelightError } from "../../errors.ts";
import { freeMemory } from "../../system/free-memory.ts";
import { decompress } from "./compress.ts";
import { unwrapDataKey, wrapDataKey } from "./data-keys.ts";
import type { KeyPair } from "./keys.ts";

const cipher = "aes-256-gcm";
const tagBytes = 16;
const magic = Buffer.from("RELIGHT2");
/** Objects with this magic have no header checksum. */
const olderMagic = Buffer.from("RELIGHT1");
const checksumBytes = 4;
/** From this size on, an object is put together as it grows, so that it is never in memory twice. */
const largeBytes = 6 * 1024 * 1024;
/**
 * glibc takes a block of more than 32 MiB straight from the system, and gives it back. Only its used part counts. Smaller
 * blocks leave holes that the process keeps.
 */
const blockBytes = 33 * 1024 * 1024;

/**
 * Writes an object: a header with the object's data key, followed by separately encrypted pieces. A piece decrypts only
 * in its original object and at its original offset.
 */
export class ObjectWriter {
  readonly name: string;
  readonly #key: KeyObject;
  readonly #parts: Uint8Array[];
  readonly #spareBlocks: Buffer[];
  #bytes: number;
  /** The start of a large object. The parts follow its first `used` bytes. */
  #block: { readonly memory: Buffer; used: number } | undefined;

  private constructor(name: string, key: Uint8Array, head: Uint8Array, spareBlocks: Buffer[]) {
    this.name = name;
    this.#spareBlocks = spareBlocks;
    this.#key = createSecretKey(key);
    this.#parts = [head];
    this.#bytes = head.length;
  }

  /** `spareBlocks`: a pool of memory for large objects, which {@link recycle} fills. */
  static async begin(name: string, keyPair: KeyPair, spareBlocks: Buffer[] = []): Promise<ObjectWriter> {
    const key = randomBytes(32);
    const wrapped = await wrapDataKey(key, keyPair);
    const size = Buffer.alloc(2);
    size.writeUInt16LE(wrapped.length);
    return new ObjectWriter(name, key, Buffer.concat([magic, size, wrapped, checksumOf(name, wrapped)]), spareBlocks);
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Appends the output of `compress`, and returns its location. */
  add(compressed: Uint8Array): { readonly offset: number; readonly length: number } {
    const offset = this.#bytes;
    const sealing = createCipheriv(cipher, this.#key, nonceOf(offset)).setAAD(Buffer.from(this.name));
    const sealed = [sealing.update(compressed), sealing.final(), sealing.getAuthTag()];
    this.#parts.push(...sealed);
    const length = compressed.length + tagBytes;
    this.#bytes += length;
    if (this.#bytes >= largeBytes && this.#bytes <= blockBytes) this.#gather();
    return { offset, length };
  }

  #gather(): void {
    this.#block ??= { memory: this.#spareBlocks.pop() ?? Buffer.allocUnsafeSlow(blockBytes), used: 0 };
    for (const part of this.#parts.splice(0)) {
      this.#block.memory.set(part, this.#block.used);
      this.#block.used += part.length;
      freeMemory(part);
    }
  }

  /** Nothing can be added afterwards. `trailers` follow the last piece as they are. */
  finish(...trailers: readonly Uint8Array[]): Buffer {
    const start = this.#block?.memory.subarray(0, this.#block.used);
    const rest = [...this.#parts, ...trailers];
    if (start && rest.length === 0) return start;
    const whole = Buffer.concat(start ? [start, ...rest] : rest);
    for (const part of this.#parts) freeMemory(part);
    return whole;
  }

  /** Lets another object overwrite the result of `finish`. */
  recycle(): void {
    if (this.#block) this.#spareBlocks.push(this.#block.memory);
    this.#block = undefined;
  }
}

/** Decrypts the pieces of an object. */
export class ObjectReader {
  readonly #name: string;
  /** With plain bytes as the key, Node takes several times as long to create a cipher. */
  readonly #key: KeyObject;
  /** Where the first piece begins. */
  readonly start: number;

  private constructor(name: string, key: Uint8Array, start: number) {
    this.#name = name;
    this.#key = createSecretKey(key);
    this.start = start;
  }

  /** `bytes` must contain at least the object's header. Throws REPOSITORY_DAMAGED, WRONG_KEY. */
  static async open(name: string, bytes: Uint8Array, keys: readonly KeyPair[]): Promise<ObjectReader> {
    const head = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const size = head.length < magic.length + 2 ? 0 : head.readUInt16LE(magic.length);
    const end = magic.length + 2 + size;
    const wrapped = head.subarray(magic.length + 2, end);
    const begins = (bytes: Buffer): boolean => head.subarray(0, magic.length).equals(bytes);
    const start = begins(olderMagic) ? end : end + checksumBytes;
    const isWhole =
      begins(olderMagic) || (begins(magic) && head.subarray(end, start).equals(checksumOf(name, wrapped)));
    if (!isWhole || size === 0 || start > head.length) throw damaged(name);
    return new ObjectReader(name, await unwrapDataKey(wrapped, keys), start);
  }

  /** `sealed`: the piece at this offset of the object. `bytes`: its size when decoded, if known. Throws REPOSITORY_DAMAGED. */
  async read(offset: number, sealed: Uint8Array, bytes?: number): Promise<Buffer> {
    const end = Math.max(0, sealed.length - tagBytes);
    try {
      const opening = createDecipheriv(cipher, this.#key, nonceOf(offset), { authTagLength: tagBytes });
      opening.setAAD(Buffer.from(this.#name)).setAuthTag(sealed.subarray(end));
      const compressed = opening.update(sealed.subarray(0, end));
      // This only checks the tag: the cipher holds nothing back.
      opening.final();
      const content = await decompress(compressed, bytes);
      freeMemory(compressed);
      return content;
    } catch (error) {
      throw damaged(this.#name, offset, error);
    }
  }
}

/** The checksum is needed because age cannot distinguish a damaged file from a wrong key. */
function checksumOf(name: string, wrapped: Uint8Array): Buffer {
  const checksum = Buffer.alloc(checksumBytes);
  checksum.writeUInt32LE(crc32(wrapped, crc32(name)));
  return checksum;
}

/** The nonce is unique for the object's key, because no two pieces have the same offset. */
function nonceOf(offset: number): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeBigUInt64BE(BigInt(offset), 4);
  return nonce;
}

function damaged(name: string, offset = 0, cause?: unknown): RelightError {
  const message = `${name} is damaged${offset === 0 ? "" : ` at byte ${offset}`}`;
  return new RelightError("REPOSITORY_DAMAGED", message, { context: { name, offset }, cause });
}
