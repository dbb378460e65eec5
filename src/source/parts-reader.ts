import { bucketKind } from "../archive/read/bucket-content.ts";
import type { ReadOptions } from "../archive/read/message-source.ts";
import { ignoring, isRelightError, RelightError } from "../errors.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import { MessageFilter } from "../formats/edit/message-filter.ts";
import { moveRow } from "../formats/edit/move-row.ts";
import { parseRfc3339 } from "../formats/rfc3339.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import { partOf } from "../repository/log/chains.ts";
import { objectOf, type PiecePlace } from "../repository/packs/pack-writer.ts";
import type { Repository } from "../repository/repository.ts";
import { isDamage } from "../repository/snapshots/latest-entries.ts";
import { ObjectSubjects } from "../repository/snapshots/object-outline.ts";
import { onlySequences, SegmentReader } from "../repository/snapshots/segment-reader.ts";
import { countIn } from "../repository/snapshots/segment-sieve.ts";
import type { Segment, StreamRecord } from "../repository/snapshots/stream-record.ts";
import { sequencesAfter } from "./messages-after.ts";
import { probeSegments } from "./probed-segments.ts";
import { readSegments } from "./read-segments.ts";
import { SegmentNotes } from "./segment-notes.ts";

export interface ReadStreamOptions extends ReadOptions {
  /** Only these sequences. Segments without them are not read. */
  readonly only?: SequenceRanges | undefined;
  /** Also compare each segment with the hash that names it, as a verification does. */
  readonly checksHashes?: boolean | undefined;
  /** If set, each damaged segment is reported here, and reading goes on after it. */
  readonly onLost?: ((lost: LostMessages) => void) | undefined;
}

/** One decoder serves the internal scans of all streams. A WebAssembly instance for each would exhaust the memory. */
let scanner: SegmentReader | undefined;
const sharedScanner = (): SegmentReader => (scanner ??= new SegmentReader());

/** What one backup contributes. `live` is a set of undeleted sequences, never a stream on a server. */
export interface Part {
  readonly segments: readonly Segment[];
  readonly live: SequenceRanges;
  /** The record that names the segments. */
  readonly place: PiecePlace;
}

/** The messages of a segment that cannot be read. */
export interface LostMessages {
  readonly stream: string;
  readonly first: number;
  readonly last: number;
  readonly messages: number;
  /** The pack that holds the segment. */
  readonly pack: string;
  readonly error: RelightError;
}

/** Reads the messages that one or two backups of a stream contribute, up to an optional time. */
export class PartsReader {
  readonly record: StreamRecord;
  readonly #repository: Repository;
  readonly #parts: readonly Part[];
  /** Messages after this time are left out. */
  readonly #untilNs: bigint | undefined;

  constructor(repository: Repository, record: StreamRecord, parts: readonly Part[], until?: Date) {
    this.record = record;
    this.#repository = repository;
    this.#parts = parts;
    this.#untilNs = until && BigInt(until.getTime()) * 1_000_000n;
  }

  /** The same parts, including the messages after the time. */
  unbounded(): PartsReader {
    return new PartsReader(this.#repository, this.record, this.#parts);
  }

  /** In ascending order. */
  get segments(): readonly Segment[] {
    return this.#parts.flatMap(({ segments }) => segments);
  }

  /** The segments, with what this process has learnt about those of earlier releases by reading them. */
  get outlinedSegments(): readonly Segment[] {
    const notes = SegmentNotes.of(this.#repository);
    return this.segments.map((segment) => notes.outlined(segment));
  }

  /** Unlike `sequences`, this reads nothing, and so may include messages after the point in time. */
  get live(): SequenceRanges {
    return this.#parts.reduce((all, { live }) => all.union(live), new SequenceRanges());
  }

  /** No message has a higher sequence. */
  get lastSequence(): number {
    return this.#parts.at(-1)?.segments.at(-1)?.last ?? 0;
  }

  /** The size of all messages in the repository. */
  get storedBytes(): number {
    return this.storedBytesFrom(0);
  }

  /** The size of the segments that have the messages from a sequence on. */
  storedBytesFrom(sequence: number): number {
    return this.segments.reduce((sum, { last, length }) => (last >= sequence ? sum + length : sum), 0);
  }

  /**
   * Passes the selected messages to `take` in ascending order, and yields after each segment. Throws REPOSITORY_DAMAGED
   * and the repository's read errors.
   */
  read(take: (batch: EntryBatch) => void, options: ReadStreamOptions = {}): AsyncGenerator<void> {
    return this.#read(new SegmentReader(options.kernels), take, options);
  }

  /** Like `read`, with a shared decoder for many short reads. `take` must not read in turn. */
  scan(take: (batch: EntryBatch) => void, options: ReadStreamOptions): AsyncGenerator<void> {
    return this.#read(sharedScanner(), take, options);
  }

  async *#read(
    decoder: SegmentReader,
    take: (batch: EntryBatch) => void,
    options: ReadStreamOptions,
  ): AsyncGenerator<void> {
    const { select = {}, only, signal, onRead, onLost, isProbe, checksHashes } = options;
    const { firstSequence = 0, lastSequence = Number.POSITIVE_INFINITY } = select;
    const filter = new MessageFilter(select);
    const objects = checksHashes ? undefined : ObjectSubjects.of(select.subjects);
    const isObjectStore = bucketKind(this.record.config) === "objects";
    const notes = SegmentNotes.of(this.#repository);
    let bytes = 0;
    for (const part of this.#parts) {
      const selected = only ? part.live.intersection(only) : part.live;
      const takeSelected = (batch: EntryBatch, selectedInSegment: SequenceRanges): void => {
        const count = filter.keep(this.#dropAbsentRows(batch, selectedInSegment));
        if (count > 0) take({ ...batch, count });
      };
      const isWanted = (segment: Segment): boolean => {
        const isInRange = segment.last >= firstSequence && segment.first <= lastSequence;
        return (
          isInRange && countIn(segment, selected) > 0 && (objects?.mayBeIn(notes.outlined(segment), selected) ?? true)
        );
      };
      let segments = part.segments.filter(isWanted);
      // A retry loop. After an error, reading resumes at the segments' new location, or after the damaged segment.
      for (let segmentIndex = 0; segmentIndex < segments.length;) {
        try {
          const pieces = readSegments(this.#repository, segments.slice(segmentIndex), {
            objects,
            checksHashes,
            isProbe,
            isObjectStore,
          });
          for await (const [segment, segmentData, isMetadataPiece] of pieces) {
            signal?.throwIfAborted();
            if (checksHashes && this.#repository.hash.ofSegment(segmentData) !== segment.name)
              throw damagedSegment(this.record.stream, segment);
            const selectedInSegment = segment.isPart ? selected.above(segment.first - 1).upTo(segment.last) : selected;
            const decodedCount = decoder.read(segmentData, (batch) => takeSelected(batch, selectedInSegment));
            if (decodedCount !== segment.messages && !isMetadataPiece)
              throw damagedSegment(this.record.stream, segment);
            segmentIndex++;
            bytes += segment.length;
            onRead?.(bytes);
            yield;
          }
        } catch (error) {
          const moved =
            isRelightError(error, "OBJECT_MISSING") &&
            (await this.#findMovedSegments(part, segments.slice(segmentIndex)));
          if (moved) {
            segments = moved.filter(isWanted);
            segmentIndex = 0;
            continue;
          }
          if (!onLost || !isDamage(error)) throw error;
          const segment = segments[segmentIndex++] as Segment;
          const { first, last, count } = selected.above(segment.first - 1).upTo(segment.last);
          onLost({ stream: this.record.stream, first, last, messages: count, pack: segment.pack, error });
        }
      }
    }
  }

  /** Where these segments are now, if the log was merged during the reading. */
  async #findMovedSegments({ place }: Part, rest: readonly Segment[]): Promise<readonly Segment[] | undefined> {
    const first = rest[0];
    const last = rest.at(-1);
    if (!place.followed || !first || !last) return undefined;
    const record = await this.#repository.log.record(place, { isFresh: true }).catch(ignoring("OBJECT_MISSING"));
    const moved = record?.segments.flatMap((segment) => partOf(segment, first.first, last.last));
    return moved?.[0]?.pack === first.pack ? undefined : moved;
  }

  /** The sequences of the messages. Throws what reading the repository throws. */
  async sequences(): Promise<SequenceRanges> {
    return this.#untilNs === undefined ? this.live : await this.sequencesUntil(this.#untilNs);
  }

  /** Those of `live` that were stored by a time. Times ascend, so only the segments around it are read. */
  async sequencesUntil(timeNs: bigint): Promise<SequenceRanges> {
    const { config, state } = this.record;
    const lastTimeNs = parseRfc3339(state.last_ts) ?? 0n;
    const knownEarlier = lastTimeNs > 0n && lastTimeNs <= timeNs ? state.last_seq : 0;
    const isShared = bucketKind(config) !== "objects";
    const later = await sequencesAfter(this.segments, { timeNs, knownEarlier }, async (segment) => {
      const inSegment = new SequenceRanges();
      for await (const [, entries] of probeSegments(this.#repository, [segment], { isShared })) {
        sharedScanner().read(entries, ({ rows, count }) => {
          for (let row = 0; row < count; row++)
            if ((rows.timestamp[row] as bigint) > timeNs) inSegment.append(rows.sequence[row] as number);
        });
      }
      return inSegment;
    });
    return this.live.difference(later);
  }

  /** Removes the rows of messages that the stream did not have. */
  #dropAbsentRows(batch: EntryBatch, live: SequenceRanges): EntryBatch {
    const { rows } = batch;
    const present = onlySequences(batch, live);
    const untilNs = this.#untilNs;
    if (untilNs === undefined) return present;
    let count = 0;
    for (let row = 0; row < present.count; row++)
      if ((rows.timestamp[row] as bigint) <= untilNs) moveRow(rows, row, count++);
    return { ...batch, count };
  }
}

export function damagedSegment(stream: string, { first, last, pack }: Segment): RelightError {
  const message = `messages ${first} to ${last} of "${stream}" in ${objectOf(pack)} are corrupt`;
  return new RelightError("REPOSITORY_DAMAGED", message, { context: { stream, first, last, pack } });
}
