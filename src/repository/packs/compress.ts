import { availableParallelism } from "node:os";
import { promisify } from "node:util";
import { zstdCompress, zstdDecompress, zstdDecompressSync } from "node:zlib";
import { WorkerPool } from "../../system/workers/worker-pool.ts";
import { type TaskError, thrownBy } from "../../system/workers/worker-task.ts";
import { checkSame, chunkFor, chunkForAll, compressNow, zstdParams } from "./compress-now.ts";
import type { CompressAnswer } from "./compress-worker.ts";

/** Up to this size, the round trip to another thread takes longer than the work. */
const smallBytes = 32 * 1024;

const zstdCompressAsync = promisify(zstdCompress);
const zstdDecompressAsync = promisify(zstdDecompress);

/**
 * Compresses a piece, and verifies that it decompresses correctly. The result may overwrite the content. Content in
 * shared memory is large and goes to a worker, whose smaller heap makes garbage collection cheaper.
 */
export async function compress(content: Uint8Array): Promise<Uint8Array> {
  if (content.buffer instanceof SharedArrayBuffer) return await compressInWorker(content);
  if (content.length <= smallBytes) return compressNow(content);
  const compressed = await zstdCompressAsync(content, { params: zstdParams, chunkSize: chunkFor(content.length / 2) });
  checkSame(await zstdDecompressAsync(compressed, { chunkSize: chunkForAll(content) }), content);
  return compressed;
}

/** The inverse of {@link compress}. Throws what zstd throws. */
export async function decompress(compressed: Uint8Array, bytes?: number): Promise<Buffer> {
  const options = { chunkSize: bytes === undefined ? chunkFor(4 * compressed.length) : chunkForAll({ length: bytes }) };
  return compressed.length <= smallBytes
    ? zstdDecompressSync(compressed, options)
    : await zstdDecompressAsync(compressed, options);
}

const pool = new WorkerPool<Uint8Array, CompressAnswer>(import.meta.url, "./compress-worker");
const threads = Math.min(3, availableParallelism());
/** The last task queued for each thread. */
const lanes: Promise<unknown>[] = Array.from({ length: threads }, () => Promise.resolve());
let turn = 0;

async function compressInWorker(content: Uint8Array): Promise<Uint8Array> {
  const lane = turn++ % threads;
  const compressed: Promise<CompressAnswer | TaskError> = (lanes[lane] as Promise<unknown>).then(() =>
    pool.run(content),
  );
  lanes[lane] = compressed;
  const answer = await compressed;
  if (answer.kind === "error") throw thrownBy(answer);
  return new Uint8Array(content.buffer, content.byteOffset, answer.bytes);
}
