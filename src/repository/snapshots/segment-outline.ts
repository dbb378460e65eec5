import { crc32 } from "node:zlib";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { largeMessageBytes } from "../../formats/archive/largest-message.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { limitOf } from "../../jetstream/limit-of.ts";

/**
 * What a segment says about its messages, so that a backup can tell what the stream's limits have removed. A write-only
 * key cannot read the messages themselves. Segments of earlier versions have none of it.
 */
export interface SegmentOutline {
  /** The size of the largest message: subject, headers and payload. If it is set, `rollups` is complete. */
  readonly largest?: number;
  /**
   * A slice is a group of consecutive messages. Each has three numbers here: its first sequence and its time in seconds,
   * both relative to the start of the segment, and its size.
   */
  readonly slices?: readonly number[];
  /**
   * One number for each rollup message. It is the sum of three parts: 512 × the distance from the rollup before, 256 if
   * it rolls up "all", and the hash of its subject.
   *
   * The metadata message of an object always counts as a rollup, because nats.js renames without that header.
   */
  readonly rollups?: readonly number[];
  /** How many of its messages mark a key or an object as deleted by a client. */
  readonly deletions?: number;
  /**
   * Set only if every message is an object's chunk or metadata. Three numbers for each run of consecutive chunks with
   * one subject: the distance of its first sequence from the last one of the run before (or from the start of the
   * segment), the distance from there to its last sequence, and the CRC-32 of the subject. That subject ends with a
   * random id, so the hash reveals no name.
   */
  readonly chunks?: readonly number[];
}

interface Outlined extends SegmentOutline {
  readonly first: number;
  readonly last: number;
  readonly firstTime: number;
  readonly bytes: number;
}

/** Consecutive messages of a segment. */
export interface Slice {
  readonly first: number;
  readonly last: number;
  /** None of them is older than this, in ms since 1970. */
  readonly time: number;
  /** Upper bounds for the size of all, and of one. */
  readonly bytes: number;
  readonly largest: number;
}

export interface Rollup {
  readonly sequence: number;
  readonly isAll: boolean;
  /** One byte of a hash: enough to tell most subjects apart, and too little to reveal one. */
  readonly subject: number;
}

export interface ChunkRun {
  readonly first: number;
  last: number;
  /** The hash of the chunks' subject. */
  readonly subject: number;
}

/** A segment with more runs lists none. Its objects are so small that the list would dominate the record. */
const maxChunkRuns = 1024;
/** At this count, slices are joined in pairs. A slice stays far smaller than a loss that a backup must detect. */
const maxSlices = 32;
/** A stream with more segments stores no slices, because whole segments are precise enough. */
const maxSlicedSegments = 128;
const rollupHeader = Buffer.from("\nNats-Rollup:");
const keyHeader = Buffer.from("\nKV-Operation:");
const deletedObject = Buffer.from('"deleted":true');
const dollar = 36;
const lineFeed = 10;
const space = 32;
const dot = 46;
const letterC = 67;
const letterM = 77;
const letterO = 79;

/** Collects the outline of one segment. */
export class OutlineBuilder {
  #slices: { readonly first: number; readonly seconds: number; bytes: number }[] = [];
  #messagesPerSlice = 1;
  #messages = 0;
  #largest = 0;
  readonly #rollups: number[] = [];
  #lastRollup = 0;
  #deletions = 0;
  /** Undefined once the segment has another kind of message, or too many runs. */
  #chunkRuns: ChunkRun[] | undefined = [];
  #isInChunkRun = false;

  add({ kernels: { bytes }, rows }: EntryBatch, from: number, to: number): void {
    const { sequence, timestamp, offset, nameLength, headerLength, payloadLength } = rows;
    let slice = this.#slices.at(-1);
    for (let row = from; row < to; row++) {
      if (this.#messages++ % this.#messagesPerSlice === 0 || slice === undefined) {
        if (this.#slices.length === maxSlices) this.#joinSlicePairs();
        const seconds = Number((timestamp[row] as bigint) / 1_000_000_000n);
        slice = { first: sequence[row] as number, seconds, bytes: 0 };
        this.#slices.push(slice);
        this.#lastRollup ||= slice.first;
      }
      const headerBytes = headerLength[row] as number;
      const size = (nameLength[row] as number) + headerBytes + (payloadLength[row] as number);
      slice.bytes += size;
      if (size > this.#largest) this.#largest = size;
      // The subjects of KV buckets and object stores begin with "$".
      const isOfBucket = bytes[offset[row] as number] === dollar;
      const subjectEnd = (offset[row] as number) + (nameLength[row] as number);
      const objectToken = isOfBucket ? objectTokenOf(bytes, offset[row] as number, subjectEnd) : undefined;
      const isMetadata = objectToken === letterM;
      if (this.#chunkRuns) {
        if (objectToken === letterC) this.#addChunk(sequence[row] as number, bytes.subarray(offset[row], subjectEnd));
        else if (!isMetadata) this.#chunkRuns = undefined;
        this.#isInChunkRun = !isMetadata;
      }
      if (headerBytes === 0 && !isMetadata) continue;
      const rollup = rollupIn(bytes, subjectEnd, subjectEnd + headerBytes) ?? (isMetadata ? "sub" : undefined);
      // Object metadata is always a rollup, so no other payload needs to be searched.
      const metadataBytes = rollup ? (payloadLength[row] as number) : 0;
      if (isOfBucket && isDeletion(bytes, subjectEnd, headerBytes, metadataBytes)) this.#deletions++;
      if (rollup === undefined) continue;
      const subject = crc32(bytes.subarray(offset[row], subjectEnd)) & 255;
      this.#rollups.push(((sequence[row] as number) - this.#lastRollup) * 512 + (rollup === "all" ? 256 : 0) + subject);
      this.#lastRollup = sequence[row] as number;
    }
  }

  finish(): SegmentOutline {
    const { first = 0, seconds = 0 } = this.#slices[0] ?? {};
    const slices = this.#slices.flatMap((slice) => [slice.first - first, slice.seconds - seconds, slice.bytes]);
    const chunks = this.#chunkRuns?.flatMap((run, index, runs) => [
      run.first - (runs[index - 1]?.last ?? first),
      run.last - run.first,
      run.subject,
    ]);
    return {
      largest: this.#largest,
      slices,
      ...(this.#rollups.length > 0 && { rollups: this.#rollups }),
      ...(this.#deletions > 0 && { deletions: this.#deletions }),
      ...(chunks && this.#messages > 0 && { chunks }),
    };
  }

  #addChunk(sequence: number, subjectBytes: Uint8Array): void {
    const subject = crc32(subjectBytes);
    const run = this.#chunkRuns?.at(-1);
    if (this.#isInChunkRun && run?.subject === subject) run.last = sequence;
    else if (this.#chunkRuns?.length === maxChunkRuns) this.#chunkRuns = undefined;
    else this.#chunkRuns?.push({ first: sequence, last: sequence, subject });
  }

  #joinSlicePairs(): void {
    this.#slices = this.#slices.flatMap((slice, index, all) =>
      index % 2 === 0 ? { ...slice, bytes: slice.bytes + (all[index + 1]?.bytes ?? 0) } : [],
    );
    this.#messagesPerSlice *= 2;
  }
}

/** Where the value of a header begins. This runs for every message with headers, so it makes no strings. */
function findHeaderValue(bytes: Uint8Array, from: number, to: number, header: Uint8Array): number | undefined {
  // The headers begin with "NATS/1.0\r".
  for (let at = from + 9; at < to - header.length; at++) {
    if (bytes[at] !== lineFeed) continue;
    let matched = 1;
    while (matched < header.length && bytes[at + matched] === header[matched]) matched++;
    if (matched < header.length) continue;
    while (bytes[at + matched] === space) matched++;
    return at + matched;
  }
  return undefined;
}

/** The rollup in a header block. Servers take its value in any letter case. */
export function rollupIn(bytes: Uint8Array, from: number, to: number): "sub" | "all" | undefined {
  const at = findHeaderValue(bytes, from, to, rollupHeader);
  if (at === undefined) return undefined;
  const value = String.fromCharCode(...bytes.subarray(at, at + 3)).toLowerCase();
  return value === "all" || value === "sub" ? value : undefined;
}

/** The letter in `$O.<bucket>.<letter>.<rest>`, for a subject that begins with "$": M for metadata, C for a chunk. */
function objectTokenOf(bytes: Uint8Array, from: number, to: number): number | undefined {
  if (bytes[from + 1] !== letterO || bytes[from + 2] !== dot) return undefined;
  let at = from + 3;
  while (at < to && bytes[at] !== dot) at++;
  return at + 2 < to && bytes[at + 2] === dot ? bytes[at + 1] : undefined;
}

/** A deleted key has a KV-Operation header. A deleted object has a field in its JSON metadata, which follows the headers. */
function isDeletion(bytes: Uint8Array, headersAt: number, headerBytes: number, metadataBytes: number): boolean {
  const end = headersAt + headerBytes;
  if (findHeaderValue(bytes, headersAt, end, keyHeader) !== undefined) return true;
  const text = Buffer.from(bytes.buffer, bytes.byteOffset + end, metadataBytes);
  return text.includes(deletedObject) || text.includes('"deleted": true');
}

/** A segment without an outline is one slice. */
export function slicesOf({ first, last, firstTime, bytes, largest = bytes, slices }: Outlined): readonly Slice[] {
  const numbers = slices ?? [0, 0, bytes];
  return Array.from({ length: numbers.length / 3 }, (_, index) => {
    // The fourth number is the start of the next slice. The last slice ends with the segment.
    const [start = 0, seconds = 0, size = 0, next = last + 1 - first] = numbers.slice(3 * index, 3 * index + 4);
    const time = (firstTime + seconds) * 1_000;
    return { first: first + start, last: first + next - 1, time, bytes: size, largest: Math.min(largest, size) };
  });
}

export function rollupsOf({ first, rollups = [] }: Outlined): readonly Rollup[] {
  let sequence = first;
  return rollups.map((number) => {
    sequence += Math.floor(number / 512);
    return { sequence, isAll: number % 512 >= 256, subject: number % 256 };
  });
}

/** Undefined if the outline does not list the chunks. */
export function chunkRunsOf({ first, chunks }: Outlined): readonly ChunkRun[] | undefined {
  if (!chunks) return undefined;
  let last = first;
  return Array.from({ length: chunks.length / 3 }, (_, index) => {
    const [distance = 0, span = 0, subject = 0] = chunks.slice(3 * index, 3 * index + 3);
    last += distance + span;
    return { first: last - span, last, subject };
  });
}

/** Leaves out what a stream with this configuration does not need, because every backup writes its record again. */
export function withNeededOutlines<Segment extends SegmentOutline>(
  segments: readonly Segment[],
  config: StreamConfig,
): readonly Segment[] {
  const hasLimits = Number.isFinite(Math.min(limitOf(config.max_age), limitOf(config.max_bytes)));
  if (hasLimits && segments.length <= maxSlicedSegments) return segments;
  return segments.map(({ slices: _slices, ...outlined }) => {
    const { largest = 0, rollups: _rollups, deletions: _deletions, ...plain } = outlined;
    // A restore's plan warns of messages above the target's `max_payload`.
    return (hasLimits || config.allow_rollup_hdrs || largest > largeMessageBytes ? outlined : plain) as Segment;
  });
}
