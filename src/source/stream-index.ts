import {
  type ArchivedMessage,
  copiedMessages,
  type MessageSource,
  type StreamIndex,
  type WantedChunks,
} from "../archive/read/message-source.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import { metadataPieceOf } from "../repository/snapshots/metadata-piece.ts";
import { hashSubject, ObjectSubjects } from "../repository/snapshots/object-outline.ts";
import { chunkRunsOf } from "../repository/snapshots/segment-outline.ts";
import { countIn } from "../repository/snapshots/segment-sieve.ts";
import type { Segment } from "../repository/snapshots/stream-record.ts";
import { sum } from "../system/sum.ts";
import type { ReadStreamOptions, StreamReader } from "./stream-reader.ts";

/** A backward search reads this much at first, or one segment, and doubles it with each step. */
const firstStepBytes = 256 * 1024;

/** Finds keys and objects in a backup by the outlines of its segments. All methods throw the repository's read errors. */
export class SegmentIndex implements StreamIndex {
  readonly #reader: StreamReader;
  readonly #read: MessageSource["read"];

  constructor(reader: StreamReader, onLost?: ReadStreamOptions["onLost"]) {
    this.#reader = reader;
    this.#read = (take, options) => reader.scan(take, { ...options, onLost });
  }

  async findNewest(subjects: readonly string[], signal?: AbortSignal): Promise<ArchivedMessage | undefined> {
    const { live, segments } = this.#reader;
    const objects = ObjectSubjects.of(subjects);
    const candidates = segments.filter((segment) => objects?.isLikelyIn(segment, live) ?? true);
    for (let stepBytes = firstStepBytes; candidates.length > 0; stepBytes *= 2) {
      const only = rangesOf(takeLast(candidates, stepBytes));
      let newest: ArchivedMessage | undefined;
      for await (const messages of copiedMessages(this.#read, { select: { subjects }, only, signal }))
        newest = messages.at(-1) ?? newest;
      if (newest) return newest;
    }
    return undefined;
  }

  /**
   * A client stores the chunks before their metadata, so this walks back from there until it has counted them all.
   * Concurrent uploads and renames put other messages in between.
   */
  async locateChunks(objects: readonly WantedChunks[], signal?: AbortSignal): Promise<SequenceRanges | undefined> {
    const { live, segments } = this.#reader;
    // A read by subject skips the segments whose outlines list their chunks. Searching the others pays only if they are large.
    const unlisted = segments.filter((segment) => !chunkRunsOf(segment) && countIn(segment, live) > 0);
    if (sum(unlisted.map(({ bytes }) => bytes)) <= sum(objects.map(({ bytes }) => bytes))) return undefined;

    const waiting = objects.toSorted((a, b) => a.sequence - b.sequence);
    const searched = new Set<string>();
    const missing = new Map<string, number>();
    const sequences: number[] = [];
    for (const segment of segments.toReversed()) {
      while ((waiting.at(-1)?.sequence ?? -1) >= segment.first) {
        const { subject, count } = waiting.pop() as WantedChunks;
        if (!searched.has(subject)) missing.set(subject, count);
        searched.add(subject);
      }
      if (missing.size === 0) continue;
      const options = { select: { subjects: [...missing.keys()] }, only: rangesOf([segment]), signal };
      for await (const chunks of copiedMessages(this.#read, options)) {
        for (const { subject, sequence } of chunks) {
          sequences.push(sequence);
          const left = (missing.get(subject) ?? 0) - 1;
          if (left > 0) missing.set(subject, left);
          else missing.delete(subject);
        }
      }
    }
    if (missing.size + waiting.length > 0) return undefined;
    return SequenceRanges.from(sequences.sort((a, b) => a - b).map((sequence) => [sequence, sequence]));
  }

  async auditChunks(
    expected: ReadonlyMap<string, number>,
    metadata: SequenceRanges,
  ): ReturnType<StreamIndex["auditChunks"]> {
    const chunks = (await this.#reader.sequences()).difference(metadata);
    const runs = this.#reader.segments.flatMap((segment) => chunkRunsOf(segment) ?? []);
    // By the hash of a subject: how many of its expected chunks no outline lists. Negative for a surplus.
    const deficits = new Map<number, number>();
    const add = (hash: number, count: number): unknown => deficits.set(hash, (deficits.get(hash) ?? 0) + count);
    for (const [subject, count] of expected) add(hashSubject(subject), count);
    for (const run of runs) add(run.subject, -countIn(run, chunks));

    // The outlines of earlier releases list no chunks. For those segments, only the total can be checked.
    const unlistedCount = chunks.count - sum(runs.map((run) => countIn(run, chunks)));
    const totalDeficit = sum([...deficits.values()].map((count) => Math.max(0, count)));
    if (unlistedCount > 0 && unlistedCount !== totalDeficit) return undefined;
    const isSuspect = (hash: number): boolean => {
      const deficit = deficits.get(hash) ?? 0;
      return unlistedCount > 0 ? deficit < 0 : deficit !== 0;
    };
    return {
      subjects: new Set([...expected.keys()].filter((subject) => isSuspect(hashSubject(subject)))),
      sequences: rangesOf(runs.filter(({ subject }) => isSuspect(subject))).intersection(chunks),
    };
  }
}

/** Removes and returns the last segments that cost at most `maxBytes` to search, and at least one. */
function takeLast(segments: Segment[], maxBytes: number): readonly Segment[] {
  let bytes = 0;
  const lastLeft = segments.findLastIndex((segment) => {
    bytes += (metadataPieceOf(segment) ?? segment).length;
    return bytes > maxBytes;
  });
  return segments.splice(Math.min(lastLeft + 1, segments.length - 1));
}

/** The segments of two backups can overlap at a point in time between them. */
function rangesOf(ranges: readonly Pick<Segment, "first" | "last">[]): SequenceRanges {
  const sequences = new SequenceRanges();
  for (const { first, last } of ranges.toSorted((a, b) => a.first - b.first))
    if (last > sequences.last) sequences.appendRun(Math.max(first, sequences.last + 1), last);
  return sequences;
}
