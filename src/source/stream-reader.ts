import { bucketKind } from "../archive/read/bucket-content.ts";
import type { ReadOptions } from "../archive/read/message-source.ts";
import { batchCutAfter } from "../archive/read/whole-batches.ts";
import { ignoring, isRelightError, RelightError } from "../errors.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import { MessageFilter } from "../formats/edit/message-filter.ts";
import { moveRow } from "../formats/edit/move-row.ts";
import { parseRfc3339 } from "../formats/rfc3339.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import { removesAcknowledged } from "../jetstream/limit-of.ts";
import { partOf } from "../repository/log/chains.ts";
import { objectOf, type PiecePlace } from "../repository/packs/pack-writer.ts";
import type { Repository } from "../repository/repository.ts";
import { isDamage } from "../repository/snapshots/latest-entries.ts";
import { allObjectMetadata, ObjectSubjects } from "../repository/snapshots/object-outline.ts";
import { onlySequences, SegmentReader } from "../repository/snapshots/segment-reader.ts";
import { countIn } from "../repository/snapshots/segment-sieve.ts";
import {
  isOtherBranch,
  type Segment,
  type StreamRecord,
  withRemovedMessages,
} from "../repository/snapshots/stream-record.ts";
import { applyLimits, type BetweenBackups, withHigherLimits } from "./apply-limits.ts";
import { type BetweenRecords, betweenRecords } from "./between-records.ts";
import { FormerNames } from "./former-names.ts";
import { sequencesAfter } from "./messages-after.ts";
import { probeSegments } from "./probed-segments.ts";
import { readSegments } from "./read-segments.ts";
import { SegmentNotes } from "./segment-notes.ts";
import type { StreamState } from "./stream-state.ts";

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

/** What one backup contributes. In this file, `live` is a set of undeleted sequences, never a stream on a server. */
interface Part {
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

/**
 * Reads the messages that a stream had at one point in time. For a time between two backups, it combines two parts: the
 * earlier backup, and the messages of the later one up to that time. It then replays the stream's limits, to remove
 * what those messages had evicted.
 *
 * Either backup may be a "followed" state, from the log of continuous backup. Opening a reader can require a scan of the
 * messages, for which the static methods create temporary readers.
 */
export class StreamReader {
  readonly record: StreamRecord;
  /** Set if the moment has a later backup that continues this one. */
  between: BetweenRecords | undefined;
  /** Messages that a queue had dropped, and that are included because the log may lack their results. */
  requeued = new SequenceRanges();
  /** Such messages that cannot be included, because the follower never read them. */
  unread = new SequenceRanges();
  readonly #repository: Repository;
  readonly #parts: readonly Part[];
  /** Messages after this time are left out. */
  readonly #untilNs: bigint | undefined;

  private constructor(repository: Repository, record: StreamRecord, parts: readonly Part[], until?: Date) {
    this.record = record;
    this.#repository = repository;
    this.#parts = parts;
    this.#untilNs = until && BigInt(until.getTime()) * 1_000_000n;
  }

  /** Throws what reading the repository throws. */
  static async open(repository: Repository, state: StreamState): Promise<StreamReader> {
    return await StreamReader.#open(repository, state, await StreamReader.#readRecord(repository, state.entry));
  }

  /**
   * Like `open`, but applies `coveredAcksOnly`. An acknowledgement is "covered" once the log must also have the result that
   * the worker published for it. Later ones are undone: consumers move back, and a queue gets those messages again.
   */
  static async openToRestore(repository: Repository, state: StreamState): Promise<StreamReader> {
    const record = await StreamReader.#readRecord(repository, state.entry);
    if (state.withRemoved && record.followed) {
      const { followed: _followed, ...place } = state.entry.record;
      const base = await StreamReader.#readRecord(repository, { ...state.entry, record: place });
      return await StreamReader.#open(repository, state, withRemovedMessages(record, base));
    }
    const covered = state.coveredAcksOnly && record.followed?.covered;
    if (!covered) return await StreamReader.#open(repository, state, record);
    const { config } = record;
    const rewound = { ...record, consumers: covered.consumers };
    if (!removesAcknowledged(config)) return await StreamReader.#open(repository, state, rewound);

    // New messages may have taken the place of finished ones, and a server would not accept both.
    const finished = covered.live.difference(record.live);
    const added = covered.live.intersection(record.followed?.came ?? record.live);
    const withFinished = new StreamReader(repository, record, [{ ...record, ...covered, place: state.entry.record }]);
    const fitting = await withFinished.#withinLimits({ config, live: covered.live, added, gone: finished });
    const reader = await StreamReader.#open(repository, state, { ...rewound, live: fitting });
    reader.requeued = fitting.difference(record.live);
    reader.unread = covered.unread;
    return reader;
  }

  static async #open(repository: Repository, state: StreamState, whole: StreamRecord): Promise<StreamReader> {
    const { next, until } = state;
    const record = state.onlyPurged ? await StreamReader.#withOnlyPurged(repository, state, whole) : whole;
    const later = next && until && (await StreamReader.#readRecord(repository, next));
    if (!later || isOtherBranch(record, later)) return await StreamReader.#openSingle(repository, state, record);
    return await StreamReader.#openBetween(repository, { ...state, next }, record, later);
  }

  static async #openSingle(
    repository: Repository,
    { entry, until }: StreamState,
    record: StreamRecord,
  ): Promise<StreamReader> {
    const part = { ...record, place: entry.record };
    const reader = new StreamReader(repository, record, [part], until);
    if (until === undefined || record.config.allow_atomic !== true) return reader;
    try {
      const { live } = await reader.#inWholeBatches();
      return new StreamReader(repository, record, [{ ...part, live }]);
    } catch (error) {
      // Reading the messages reports the damage, and can continue after it.
      if (isDamage(error)) return reader;
      throw error;
    }
  }

  static async #openBetween(
    repository: Repository,
    state: StreamState & { readonly next: StreamState["entry"] },
    earlier: StreamRecord,
    later: StreamRecord,
  ): Promise<StreamReader> {
    const { next, until } = state;
    const { through: boundarySequence } = earlier;
    const newSegments = later.segments.filter(({ last }) => last > boundarySequence);
    // Continuous backup also has the messages that were published and removed between two states (`came`).
    const inLaterBackup = later.followed ? later.live.union(later.followed.came) : later.live;
    const newSequences = inLaterBackup.above(boundarySequence);
    const earlierPart = { ...earlier, place: state.entry.record };
    const laterPart = { segments: newSegments, live: newSequences, place: next.record };

    // Cut both parts off at the requested time ("then").
    const combined = new StreamReader(repository, earlier, [earlierPart, laterPart], until);
    const hasBatches = [earlier, later].some(({ config }) => config.allow_atomic === true);
    const { live: publishedByThen, cut } = hasBatches
      ? await combined.#inWholeBatches()
      : { live: await combined.sequences() };

    // Replay the limits. Only messages that the later backup lacks (`gone`) can have been evicted.
    const newByThen = publishedByThen.above(boundarySequence);
    const config = newByThen.count > 0 ? withHigherLimits(earlier.config, later.config) : earlier.config;
    const inEitherPart = earlier.live.union(newSequences);
    const gone = inEitherPart.difference(later.live);
    const withinLimits = await combined.#withinLimits({ config, added: newByThen, live: publishedByThen, gone });
    const presentThen = await combined.#withoutFormerNames(withinLimits, boundarySequence, gone);
    const neededSegments = newSegments.filter(({ first }) => first <= newByThen.last);
    const reader = new StreamReader(repository, { ...earlier, config }, [
      { ...earlierPart, live: presentThen.upTo(boundarySequence) },
      { ...laterPart, segments: neededSegments, live: presentThen.above(boundarySequence) },
    ]);

    // A second replay up to the later state tells evictions, whose time is known, from deletions, whose time is not.
    const unbounded = new StreamReader(repository, earlier, [earlierPart, laterPart]);
    const notEvicted = later.followed
      ? await unbounded.#withinLimits({ config, added: newSequences, live: inEitherPart, gone })
      : inEitherPart;
    reader.between = betweenRecords(earlier, later, {
      live: presentThen,
      last: publishedByThen.last,
      cut,
      stored: newSequences,
      replaced: inEitherPart.difference(notEvicted),
    });
    return reader;
  }

  /** Narrows a record to the messages that a purge can have removed: those that match its subjects and did not survive. */
  static async #withOnlyPurged(
    repository: Repository,
    state: StreamState,
    record: StreamRecord,
  ): Promise<StreamRecord> {
    const { survivors, subjects } = state.onlyPurged ?? {};
    const gone = survivors
      ? record.live.difference(SequenceRanges.fromBytes(Buffer.from(survivors, "base64")))
      : record.live;
    if (!subjects) return { ...record, live: gone };
    const reader = new StreamReader(repository, record, [{ ...record, place: state.entry.record }]);
    const live = new SequenceRanges();
    const take = ({ rows, count }: EntryBatch): void => {
      for (let row = 0; row < count; row++) live.append(rows.sequence[row] as number);
    };
    for await (const _segment of reader.#read(sharedScanner(), take, { only: gone, select: { subjects } }));
    return { ...record, live };
  }

  /** The sequences of the moment, without an atomic batch that was being stored just then. `cut`: where that begins. */
  async #inWholeBatches(): Promise<{ readonly live: SequenceRanges; readonly cut?: number | undefined }> {
    const live = await this.sequences();
    const unbounded = new StreamReader(this.#repository, this.record, this.#parts);
    const cut = await batchCutAfter((take, options) => unbounded.#read(sharedScanner(), take, options), live.last);
    return { live: cut === undefined ? live : live.upTo(cut - 1), cut };
  }

  /** Reads a record, without the values and names that were replaced while its backup ran. */
  static async #readRecord(repository: Repository, entry: StreamState["entry"]): Promise<StreamRecord> {
    const record = await repository.readRecord(entry.record);
    if (record.exactThrough === undefined && record.renamedAfter === undefined) return record;
    const { config, live, exactThrough = live.last, renamedAfter = exactThrough } = record;
    // `live` is exact up to that sequence. Later messages may have replaced any value, so replay the limits for them.
    const reader = new StreamReader(repository, record, [{ ...record, place: entry.record }]);
    const withinLimits = await reader.#withinLimits({ config, live, added: live.above(exactThrough), gone: live });
    const after = Math.min(exactThrough, renamedAfter);
    return { ...record, live: await reader.#withoutFormerNames(withinLimits, after, live) };
  }

  /** Completes the renames of objects after a sequence. Only descriptions in `gone` can have been purged. */
  async #withoutFormerNames(live: SequenceRanges, after: number, gone: SequenceRanges): Promise<SequenceRanges> {
    const mayHaveRenames = live.last > after && live.intersection(gone).count > 0;
    if (bucketKind(this.record.config) !== "objects" || !mayHaveRenames) return live;
    const names = new FormerNames();
    // Reading the messages reports the damage, and can continue after it.
    const options = { only: live, select: { subjects: [allObjectMetadata] }, onLost: () => {} };
    for await (const _segment of this.scan(names.add, options));
    return live.difference(names.renamedAfter(after).intersection(gone));
  }

  #withinLimits(stream: Omit<BetweenBackups, "read" | "segments">): Promise<SequenceRanges> {
    return applyLimits({
      ...stream,
      segments: this.segments,
      read: async (only, take, select) => {
        for await (const _segment of this.scan(take, { only, select }));
      },
    });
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
