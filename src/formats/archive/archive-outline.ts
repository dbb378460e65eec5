import { isRelightError } from "../../errors.ts";
import type { IndexDb } from "../filestore/index-db.ts";
import type { StreamMeta } from "../filestore/meta-inf.ts";
import type { Kernels } from "../kernels/kernels.ts";
import { ChunkType, maxChunkBytes } from "../s2/s2-frames.ts";
import type { ArchivedConsumer } from "./archive-report.ts";
import { idleV1, idleV2 } from "./archive-sink.ts";
import { ArchiveWalk } from "./archive-walk.ts";

/** A file of known size with random access. */
export interface ReadAnywhere {
  readonly size: number;
  /** Returns exactly `length` bytes at `at`, which must be within the file. They are valid until the next call. */
  read(at: number, length: number): Uint8Array;
}

/** The content of a v1 archive except its messages. */
export interface ArchiveOutline {
  readonly stream: StreamMeta;
  readonly index: IndexDb;
  readonly consumers: readonly ArchivedConsumer[];
}

/** Size of a chunk's header, its checksum and the longest block length. */
const peekBytes = 4 + 4 + 5;

/**
 * Reads everything in a v1 archive except the messages. Chunks with nothing else are not even read. This takes a
 * hundredth of the time of a full pass, and proves nothing about the skipped parts.
 *
 * Returns undefined for v2 archives, archives without an `index.db`, and unusual archives. Never throws
 * ARCHIVE_DAMAGED: the full pass will report what is wrong.
 */
export function outlineArchive(file: ReadAnywhere, kernels: Kernels): ArchiveOutline | undefined {
  const { stream, index, consumers = [], odd } = walkOutline(file, kernels) ?? {};
  return stream && index && !odd ? { stream, index, consumers } : undefined;
}

/** The `index.db` of a v1 archive, read as quickly as its outline. "unknown": the archive is damaged or unusual. */
export function findArchiveIndex(file: ReadAnywhere, kernels: Kernels): IndexDb | "none" | "unknown" {
  const walked = walkOutline(file, kernels);
  return walked?.index ?? (walked && !walked.odd ? "none" : "unknown");
}

interface WalkedOutline {
  readonly stream: StreamMeta | undefined;
  readonly index: IndexDb | undefined;
  readonly consumers: readonly ArchivedConsumer[];
  readonly odd: boolean;
}

function walkOutline(file: ReadAnywhere, kernels: Kernels): WalkedOutline | undefined {
  let stream: StreamMeta | undefined;
  let index: IndexDb | undefined;
  let odd = false;
  const consumers: ArchivedConsumer[] = [];
  const walk = new ArchiveWalk(
    {
      v1: () => ({
        ...idleV1,
        stream: (meta) => {
          stream = meta;
        },
        index: (found) => {
          index = found;
        },
        consumer: (consumer) => consumers.push(consumer),
        problem: () => {
          odd = true;
        },
      }),
      v2: () => idleV2,
    },
    kernels,
    { readRecords: false },
  );
  try {
    if (skipMessages(file, walk, 0, file.size) !== file.size) return undefined;
    walk.end();
  } catch (error) {
    if (isRelightError(error)) return undefined;
    throw error;
  }
  return { stream, index, consumers, odd };
}

/**
 * Moves a walk that reads no records from the chunk at `from` to the last one that ends before `until`, and skips what
 * the walk does not need. Returns the new offset. Stops at a v2 archive, and where there is no valid chunk.
 */
export function skipMessages(file: ReadAnywhere, walk: ArchiveWalk, from: number, until: number): number {
  let at = from;
  while (at < until && walk.format !== "v2") {
    const chunk = peek(file, at);
    if (chunk === undefined || at + chunk.encoded > until) break;
    if (chunk.decoded !== undefined && chunk.decoded <= walk.unwanted) walk.pass(chunk.decoded);
    else walk.push(file.read(at, chunk.encoded));
    at += chunk.encoded;
  }
  return at;
}

interface Chunk {
  /** Size in the file. */
  readonly encoded: number;
  /** Decoded size; undefined if the chunk has no data of the stream. */
  readonly decoded: number | undefined;
}

/** Returns the chunk at an offset; undefined if none can be there. */
function peek(file: ReadAnywhere, at: number): Chunk | undefined {
  const left = file.size - at;
  if (left < 4) return undefined;
  const head = file.read(at, Math.min(peekBytes, left));
  const type = head[0] as number;
  const length = (head[1] as number) | ((head[2] as number) << 8) | ((head[3] as number) << 16);
  const encoded = 4 + length;
  if (length > maxChunkBytes || encoded > left) return undefined;
  if (type === ChunkType.uncompressed) return length < 4 ? undefined : { encoded, decoded: length - 4 };
  if (type !== ChunkType.compressed) return { encoded, decoded: undefined };
  let decoded = 0;
  for (let byte = 8, scale = 1; byte < head.length; byte++, scale *= 128) {
    const value = head[byte] as number;
    decoded += (value & 127) * scale;
    if (value < 128) return { encoded, decoded };
  }
  return undefined;
}
