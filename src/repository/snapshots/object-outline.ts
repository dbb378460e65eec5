// Decides from a segment's outline, without reading the segment, which messages of an object store it can hold.
// Invariant: a hash collision or a missing outline costs a read, and never hides a message.
import { crc32 } from "node:zlib";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { subjectBytes } from "../../formats/subjects/subject-text.ts";
import { chunkRunsOf, rollupsOf } from "./segment-outline.ts";
import { countIn } from "./segment-sieve.ts";
import type { Segment } from "./stream-record.ts";

/** Matches the metadata of any object store. A mirror has the subjects of its origin. */
export const allObjectMetadata = "$O.*.M.>";

/** The hash of a subject in `SegmentOutline.chunks`. `rollups` has its lowest byte. */
export const hashSubject = (subject: string): number => crc32(subjectBytes(subject));

/** An upper bound for the bytes that a segment needs for a message, besides its subject, headers and payload. */
const maxEntryOverhead = 40;
/** A message of this size without a rollup header is taken for a chunk. */
const minChunkBytes = 16 * 1024;

/** A selection of subjects that outlines can narrow down: object metadata, and the chunks of particular objects. */
export class ObjectSubjects {
  /** The hashes of the selected metadata subjects. Undefined: one of them has a wildcard. */
  readonly #metadata: ReadonlySet<number> | undefined;
  readonly #chunks: ReadonlySet<number>;

  private constructor(metadata: readonly string[], chunks: readonly string[]) {
    const hashes = new Set(metadata.map((subject) => hashSubject(subject) & 255));
    this.#metadata = metadata.some(hasWildcard) ? undefined : hashes;
    this.#chunks = new Set(chunks.map(hashSubject));
  }

  /** Undefined if the patterns can match any other message. */
  static of(patterns: readonly string[] = []): ObjectSubjects | undefined {
    const metadata = patterns.filter((pattern) => /^\$O\.[^.]+\.M\../.test(pattern));
    const chunks = patterns.filter((pattern) => /^\$O\.[^.]+\.C\../.test(pattern) && !hasWildcard(pattern));
    const isNarrow = patterns.length > 0 && metadata.length + chunks.length === patterns.length;
    return isNarrow ? new ObjectSubjects(metadata, chunks) : undefined;
  }

  static readonly allMetadata: ObjectSubjects = new ObjectSubjects([allObjectMetadata], []);

  get isMetadataOnly(): boolean {
    return this.#chunks.size === 0;
  }

  /** False only if none of the segment's messages in `live` is selected. */
  mayBeIn(segment: Segment, live: SequenceRanges): boolean {
    return this.#mayHaveChunks(segment, live) || this.#mayHaveMetadata(segment, live);
  }

  /**
   * Like `mayBeIn`, but it also trusts the rollups of earlier releases. That can miss a message: release 1.0.0 did not
   * list metadata without a rollup header, which nats.js writes for a rename, and its outlines cannot be told from later ones.
   */
  isLikelyIn(segment: Segment, live: SequenceRanges): boolean {
    const trustsRollups = this.isMetadataOnly && segment.largest !== undefined;
    return trustsRollups ? this.#isAmongRollups(segment, live) : this.mayBeIn(segment, live);
  }

  #mayHaveChunks(segment: Segment, live: SequenceRanges): boolean {
    if (this.isMetadataOnly) return false;
    return chunkRunsOf(segment)?.some((run) => this.#chunks.has(run.subject) && countIn(run, live) > 0) ?? true;
  }

  #mayHaveMetadata(segment: Segment, live: SequenceRanges): boolean {
    if (this.#metadata?.size === 0) return false;
    const runs = chunkRunsOf(segment);
    const hasRollupList = segment.largest !== undefined;
    if (hasRollupList && (runs || hasOnlyLargeMessages(segment))) return this.#isAmongRollups(segment, live);
    return !runs || runs.reduce((sum, run) => sum + countIn(run, live), 0) < countIn(segment, live);
  }

  #isAmongRollups(segment: Segment, live: SequenceRanges): boolean {
    return rollupsOf(segment).some(
      ({ sequence, subject }) => (this.#metadata?.has(subject) ?? true) && live.has(sequence),
    );
  }
}

function hasWildcard(pattern: string): boolean {
  return /[*>]/.test(pattern);
}

/** The smallest message has at least the bytes that are left if all others are as large as the largest. */
function hasOnlyLargeMessages({ bytes, messages, largest = bytes }: Segment): boolean {
  return bytes - messages * maxEntryOverhead - (messages - 1) * largest >= minChunkBytes;
}
