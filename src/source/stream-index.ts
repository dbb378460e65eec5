import {
  type ArchivedMessage,
  copiedMessages,
  type MessageSource,
  type StreamIndex,
  type WantedChunks,
} from "../archive/read/message-source.ts";
import { takeRows } from "../formats/message-batches.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import { subjectText } from "../formats/subjects/subject-text.ts";
import { metadataPieceOf } from "../repository/snapshots/metadata-piece.ts";
import { hashSubject, ObjectSubjects } from "../repository/snapshots/object-outline.ts";
import { type ChunkRun, chunkRunsOf } from "../repository/snapshots/segment-outline.ts";
import { countIn } from "../repository/snapshots/segment-sieve.ts";
import type { Segment } from "../repository/snapshots/stream-record.ts";
import type { Context } from "../system/context.ts";
import { sum } from "../system/sum.ts";
import type { ReadStreamOptions } from "./parts-reader.ts";
import type { StreamReader } from "./stream-reader.ts";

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
    const { live, outlinedSegments } = this.#reader;
    const objects = ObjectSubjects.of(subjects);
    const { likely = [], unlikely = [] } = Object.groupBy(outlinedSegments, (segment) =>
      objects?.isLikelyIn(segment, live) === false ? "unlikely" : "likely",
    );
    const newestIn = async (only: SequenceRanges): Promise<ArchivedMessage | undefined> => {
      let newest: ArchivedMessage | undefined;
      for await (const messages of copiedMessages(this.#read, { select: { subjects }, only, signal }))
        newest = messages.at(-1) ?? newest;
      return newest;
    };
    let found: ArchivedMessage | undefined;
    for (let stepBytes = firstStepBytes; !found && likely.length > 0; stepBytes *= 2)
      found = await newestIn(rangesOf(takeLast(likely, stepBytes)));
    // An outline of release 1.0.0 may omit newer metadata. The reader skips the segments that cannot have any.
    return (await newestIn(rangesOf(unlikely).above(found?.sequence ?? 0))) ?? found;
  }

  /**
   * A client stores the chunks before their metadata, so this walks back from there until it has counted them all.
   * Concurrent uploads and renames put other messages in between.
   */
  async locateChunks(
    objects: readonly WantedChunks[],
    take: (chunks: readonly ArchivedMessage[]) => unknown,
    signal?: AbortSignal,
  ): Promise<SequenceRanges | undefined> {
    const { live, outlinedSegments: segments } = this.#reader;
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
        await take(chunks);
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
    { countsAll, signal }: Context & { readonly countsAll?: boolean | undefined } = {},
  ): ReturnType<StreamIndex["auditChunks"]> {
    const chunks = (await this.#reader.sequences()).difference(metadata);
    const listed = this.#reader.outlinedSegments.flatMap((segment) => chunkRunsOf(segment) ?? []);
    const unlisted = chunks.difference(rangesOf(listed));
    const runs = countsAll ? [...listed, ...(await this.#readRuns(unlisted, signal))] : listed;
    // By the hash of a subject: how many of its expected chunks no outline lists. Negative for a surplus.
    const deficits = new Map<number, number>();
    const add = (hash: number, count: number): unknown => deficits.set(hash, (deficits.get(hash) ?? 0) + count);
    for (const [subject, count] of expected) add(hashSubject(subject), count);
    for (const run of runs) add(run.subject, -countIn(run, chunks));

    // The outlines of earlier releases list no chunks. For those segments, only the total can be checked.
    const unlistedCount = countsAll ? 0 : unlisted.count;
    const totalDeficit = sum([...deficits.values()].map((count) => Math.max(0, count)));
    if (unlistedCount > 0 && unlistedCount !== totalDeficit) return undefined;
    const isSuspect = (hash: number): boolean => {
      const deficit = deficits.get(hash) ?? 0;
      return unlistedCount > 0 ? deficit < 0 : deficit !== 0;
    };
    return {
      subjects: new Set([...expected.keys()].filter((subject) => isSuspect(hashSubject(subject)))),
      sequences: rangesOf(runs.filter(({ subject }) => isSuspect(subject))).intersection(chunks),
      uncounted: new Set(
        [...expected.keys()].filter((subject) => unlistedCount > 0 && (deficits.get(hashSubject(subject)) ?? 0) > 0),
      ),
    };
  }

  async #readRuns(only: SequenceRanges, signal: AbortSignal | undefined): Promise<readonly ChunkRun[]> {
    const runs: ChunkRun[] = [];
    const reading = this.#read(
      (batch) =>
        takeRows(batch, ({ sequence, subject: name }) => {
          const subject = hashSubject(subjectText(name));
          const run = runs.at(-1);
          if (run?.subject === subject && run.last === sequence - 1) run.last = sequence;
          else runs.push({ first: sequence, last: sequence, subject });
        }),
      { only, signal },
    );
    for await (const _segment of reading);
    return runs;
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
