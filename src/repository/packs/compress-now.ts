import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { RelightError } from "../../errors.ts";
import { freeMemory } from "../../system/free-memory.ts";

/** Compresses a piece, and decodes it again: a fault in memory or in the library must not reach the repository. */
export function compressNow(content: Uint8Array): Buffer {
  // Several chunks would be garbage that nobody frees. Only the used part of one takes memory.
  const compressed = zstdCompressSync(content, { params: zstdParams, chunkSize: compressBound(content) + 64 });
  const decoded = zstdDecompressSync(compressed, { chunkSize: chunkForAll(content) });
  checkSame(decoded, content);
  freeMemory(decoded);
  return compressed;
}

/** Compressed data can be slightly larger than its content. Source: zstd.h (`ZSTD_compressBound`). */
export const compressBound = ({ length }: Uint8Array): number => length + Math.ceil(length / 256);

/** A window of 128 KiB stays in the CPU's cache, which gains more time than it costs space. */
export const zstdParams = { [constants.ZSTD_c_compressionLevel]: 1, [constants.ZSTD_c_windowLog]: 17 };

/** Node returns zstd's output in chunks of 16 KiB by default. For large data that costs more than zstd itself. */
export const chunkFor = (expected: number): number =>
  Math.min(Math.max(16 * 1024, Math.ceil(expected)), 2 * 1024 * 1024);

/** The chunk size for output of known length. zstd decodes faster if everything fits in one chunk. */
export const chunkForAll = ({ length }: Pick<Uint8Array, "length">): number => Math.max(64, length + 1);

export function checkSame(decoded: Buffer, content: Uint8Array): void {
  if (decoded.equals(content)) return;
  throw new RelightError("INTERNAL", "compressed data failed verification, which may indicate faulty RAM");
}
