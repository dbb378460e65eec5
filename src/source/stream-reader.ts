import { bucketKind } from "../archive/read/bucket-content.ts";
import { batchCutAfter } from "../archive/read/whole-batches.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import { removesAcknowledged } from "../jetstream/limit-of.ts";
import type { Repository } from "../repository/repository.ts";
import { isDamage } from "../repository/snapshots/latest-entries.ts";
import { allObjectMetadata } from "../repository/snapshots/object-outline.ts";
import { isOtherBranch, type StreamRecord, withRemovedMessages } from "../repository/snapshots/stream-record.ts";
import { applyLimits, type BetweenBackups, withHigherLimits } from "./apply-limits.ts";
import { type BetweenRecords, betweenRecords } from "./between-records.ts";
import { FormerNames } from "./former-names.ts";
import { PartsReader } from "./parts-reader.ts";
import type { StreamState } from "./stream-state.ts";

/**
 * Reads the messages that a stream had at one point in time. For a time between two backups, it combines two parts: the
 * earlier backup, and the messages of the later one up to that time. It then replays the stream's limits, to remove
 * what those messages had evicted.
 *
 * Either backup may be a "followed" state, from the log of continuous backup. Opening a reader can require a scan of the
 * messages, through temporary readers.
 */
export class StreamReader extends PartsReader {
  /** Set if the moment has a later backup that continues this one. */
  between: BetweenRecords | undefined;
  /** Messages that a queue had dropped, and that are included because the log may lack their results. */
  requeued = new SequenceRanges();
  /** Such messages that cannot be included, because the follower never read them. */
  unread = new SequenceRanges();

  /** Throws what reading the repository throws. */
  static async open(repository: Repository, state: StreamState): Promise<StreamReader> {
    return await openState(repository, state, await readRecord(repository, state.entry));
  }

  /**
   * Like `open`, but applies `coveredAcksOnly`. An acknowledgement is "covered" once the log must also have the result that
   * the worker published for it. Later ones are undone: consumers move back, and a queue gets those messages again.
   */
  static async openToRestore(repository: Repository, state: StreamState): Promise<StreamReader> {
    const record = await readRecord(repository, state.entry);
    if (state.withRemoved && record.followed) {
      const { followed: _followed, ...place } = state.entry.record;
      const base = await readRecord(repository, { ...state.entry, record: place });
      return await openState(repository, state, withRemovedMessages(record, base));
    }
    const covered = state.coveredAcksOnly && record.followed?.covered;
    if (!covered) return await openState(repository, state, record);
    const { config } = record;
    const rewound = { ...record, consumers: covered.consumers };
    if (!removesAcknowledged(config)) return await openState(repository, state, rewound);

    // New messages may have taken the place of finished ones, and a server would not accept both.
    const finished = covered.live.difference(record.live);
    const added = covered.live.intersection(record.followed?.came ?? record.live);
    const withFinished = new PartsReader(repository, record, [{ ...record, ...covered, place: state.entry.record }]);
    const fitting = await replayLimits(withFinished, { config, live: covered.live, added, gone: finished });
    const reader = await openState(repository, state, { ...rewound, live: fitting });
    reader.requeued = fitting.difference(record.live);
    reader.unread = covered.unread;
    return reader;
  }
}

async function openState(repository: Repository, state: StreamState, whole: StreamRecord): Promise<StreamReader> {
  const { next, until } = state;
  const record = state.onlyPurged ? await withOnlyPurged(repository, state, whole) : whole;
  const later = next && until && (await readRecord(repository, next));
  if (!later || isOtherBranch(record, later)) return await openSingle(repository, state, record);
  return await openBetween(repository, { ...state, next }, record, later);
}

async function openSingle(
  repository: Repository,
  { entry, until }: StreamState,
  record: StreamRecord,
): Promise<StreamReader> {
  const part = { ...record, place: entry.record };
  const reader = new StreamReader(repository, record, [part], until);
  if (until === undefined || record.config.allow_atomic !== true) return reader;
  try {
    const { live } = await inWholeBatches(reader);
    return new StreamReader(repository, record, [{ ...part, live }]);
  } catch (error) {
    // Reading the messages reports the damage, and can continue after it.
    if (isDamage(error)) return reader;
    throw error;
  }
}

async function openBetween(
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
  const combined = new PartsReader(repository, earlier, [earlierPart, laterPart], until);
  const hasBatches = [earlier, later].some(({ config }) => config.allow_atomic === true);
  const { live: publishedByThen, cut } = hasBatches
    ? await inWholeBatches(combined)
    : { live: await combined.sequences() };

  // Replay the limits. Only messages that the later backup lacks (`gone`) can have been evicted.
  const newByThen = publishedByThen.above(boundarySequence);
  const config = newByThen.count > 0 ? withHigherLimits(earlier.config, later.config) : earlier.config;
  const inEitherPart = earlier.live.union(newSequences);
  const gone = inEitherPart.difference(later.live);
  const withinLimits = await replayLimits(combined, { config, added: newByThen, live: publishedByThen, gone });
  const presentThen = await withoutFormerNames(combined, withinLimits, boundarySequence, gone);
  const neededSegments = newSegments.filter(({ first }) => first <= newByThen.last);
  const reader = new StreamReader(repository, { ...earlier, config }, [
    { ...earlierPart, live: presentThen.upTo(boundarySequence) },
    { ...laterPart, segments: neededSegments, live: presentThen.above(boundarySequence) },
  ]);

  // A second replay up to the later state tells evictions, whose time is known, from deletions, whose time is not.
  const unbounded = combined.unbounded();
  const notEvicted = later.followed
    ? await replayLimits(unbounded, { config, added: newSequences, live: inEitherPart, gone })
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
async function withOnlyPurged(repository: Repository, state: StreamState, record: StreamRecord): Promise<StreamRecord> {
  const { survivors, subjects } = state.onlyPurged ?? {};
  const gone = survivors
    ? record.live.difference(SequenceRanges.fromBytes(Buffer.from(survivors, "base64")))
    : record.live;
  if (!subjects) return { ...record, live: gone };
  const reader = new PartsReader(repository, record, [{ ...record, place: state.entry.record }]);
  const live = new SequenceRanges();
  const take = ({ rows, count }: EntryBatch): void => {
    for (let row = 0; row < count; row++) live.append(rows.sequence[row] as number);
  };
  for await (const _segment of reader.scan(take, { only: gone, select: { subjects } }));
  return { ...record, live };
}

/** The sequences of the moment, without an atomic batch that was being stored just then. `cut`: where that begins. */
async function inWholeBatches(
  reader: PartsReader,
): Promise<{ readonly live: SequenceRanges; readonly cut?: number | undefined }> {
  const live = await reader.sequences();
  const unbounded = reader.unbounded();
  const cut = await batchCutAfter((take, options) => unbounded.scan(take, options), live.last);
  return { live: cut === undefined ? live : live.upTo(cut - 1), cut };
}

/** Reads a record, without the values and names that were replaced while its backup ran. */
async function readRecord(repository: Repository, entry: StreamState["entry"]): Promise<StreamRecord> {
  const record = await repository.readRecord(entry.record);
  if (record.exactThrough === undefined && record.renamedAfter === undefined) return record;
  const { config, live, exactThrough = live.last, renamedAfter = exactThrough } = record;
  // `live` is exact up to that sequence. Later messages may have replaced any value, so replay the limits for them.
  const reader = new PartsReader(repository, record, [{ ...record, place: entry.record }]);
  const withinLimits = await replayLimits(reader, { config, live, added: live.above(exactThrough), gone: live });
  const after = Math.min(exactThrough, renamedAfter);
  return { ...record, live: await withoutFormerNames(reader, withinLimits, after, live) };
}

/** Completes the renames of objects after a sequence. Only descriptions in `gone` can have been purged. */
async function withoutFormerNames(
  reader: PartsReader,
  live: SequenceRanges,
  after: number,
  gone: SequenceRanges,
): Promise<SequenceRanges> {
  const mayHaveRenames = live.last > after && live.intersection(gone).count > 0;
  if (bucketKind(reader.record.config) !== "objects" || !mayHaveRenames) return live;
  const names = new FormerNames();
  // Reading the messages reports the damage, and can continue after it.
  const options = { only: live, select: { subjects: [allObjectMetadata] }, onLost: () => {} };
  for await (const _segment of reader.scan(names.add, options));
  return live.difference(names.renamedAfter(after).intersection(gone));
}

function replayLimits(reader: PartsReader, stream: Omit<BetweenBackups, "read" | "segments">): Promise<SequenceRanges> {
  return applyLimits({
    ...stream,
    segments: reader.segments,
    read: async (only, take, select) => {
      for await (const _segment of reader.scan(take, { only, select }));
    },
  });
}
