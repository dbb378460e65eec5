import type { RelightError } from "../../errors.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { byPlace, pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Run } from "../../repository/runs/run.ts";
import type { PieceWriter } from "../../repository/snapshots/catalogue.ts";
import { hashMessage } from "../../repository/snapshots/keyed-hash.ts";
import { isDamage, keyOf } from "../../repository/snapshots/latest-entries.ts";
import { storeSegment } from "../../repository/snapshots/metadata-piece.ts";
import { NeededRecords } from "../../repository/snapshots/needed-records.ts";
import { storeRecord } from "../../repository/snapshots/record-index.ts";
import { type SegmentSieve, sequencesInSegment } from "../../repository/snapshots/segment-sieve.ts";
import type { Snapshot, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import {
  type MessageMark,
  packsToPin,
  type Segment,
  type StreamRecord,
} from "../../repository/snapshots/stream-record.ts";
import type { Context } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { type CopiedPieces, type CopiedRecord, type CopiedSegment, segmentKey } from "./copied-pieces.ts";

type PieceSource = Pick<Repository, "readRecord" | "readPiece">;

/** By "ACCOUNT/STREAM", why a stream's backup cannot be read in the source. */
export type DamagedStreams = ReadonlyMap<string, RelightError>;

export interface CopiedStreams {
  /** The target's entries of the intact streams. */
  readonly entries: readonly StreamEntry[];
  readonly damaged: DamagedStreams;
}

/** The pieces of a snapshot that the target lacks. */
export interface SnapshotCopyPlan {
  readonly snapshot: Snapshot;
  /** Pinned records come before the records that pin them. */
  readonly records: readonly WantedRecord[];
  /** Streams with a damaged record. The plan has none of their pieces. */
  readonly damaged: DamagedStreams;
  readonly segments: readonly WantedSegment[];
  /** The stored size of the segments in the source. */
  readonly bytes: number;
}

interface WantedRecord {
  /** "ACCOUNT/STREAM". */
  readonly stream: string;
  /** Its location in the source, as a key. */
  readonly place: string;
  readonly record: StreamRecord;
  /** The snapshot needs it only as a pinned backup, and so does not need its pins. */
  readonly isPinned: boolean;
}

interface WantedSegment {
  readonly key: string;
  readonly stream: string;
  readonly segment: Segment;
  /** The messages of it that the snapshot has. No other is copied. */
  readonly live: SequenceRanges;
  /** The target has them all, so the segment is read only for its marks. */
  readonly isThere: boolean;
  /** The marks in this segment that the target does not have yet. */
  readonly marks: readonly MessageMark[];
}

/** Pieces that are read and written in parallel. */
const concurrency = 4;

export async function planSnapshotCopy(
  source: PieceSource,
  snapshot: Snapshot,
  copied: CopiedPieces,
): Promise<SnapshotCopyPlan> {
  const records: WantedRecord[] = [];
  const damaged = new Map<string, RelightError>();
  for (const entry of snapshot.streams) {
    if (copied.backups.has(pieceLocationKey(entry.record))) continue;
    try {
      records.push(...(await findMissingRecords(source, entry, copied)));
    } catch (error) {
      if (!isDamage(error)) throw error;
      damaged.set(keyOf(entry), error);
    }
  }
  const named = new Map<string, WantedSegment>();
  for (const { stream, record } of records) {
    const newMarks = record.marks.filter(({ mark }) => !copied.marks.has(mark));
    for (const segment of record.segments) {
      const key = segmentKey(record, segment);
      const known = copied.segments.get(key);
      const marksInside = newMarks.filter(({ sequence }) => sequence >= segment.first && sequence <= segment.last);
      // Each record of a stream repeats most segments of the one before.
      if (known !== undefined && known.only === undefined && marksInside.length === 0) continue;
      const { marks = [], live: earlier } = named.get(key) ?? {};
      const own = sequencesInSegment(segment, record.live);
      const live = earlier?.union(own) ?? own;
      const isThere = known !== undefined && (known.only === undefined || live.difference(known.only).count === 0);
      named.set(key, { key, stream, segment, live, isThere, marks: [...marks, ...marksInside] });
    }
  }
  // Sort by pack, so that each pack is read once.
  const segments = [...named.values()]
    .filter(({ isThere, marks }) => !isThere || marks.length > 0)
    .sort((a, b) => byPlace(a.segment, b.segment));
  const bytes = segments.reduce((sum, { segment }) => sum + segment.length, 0);
  return { snapshot, records, damaged, segments, bytes };
}

/** The records that a backup needs and the target lacks, oldest first. Throws the source's errors. */
async function findMissingRecords(
  source: PieceSource,
  entry: StreamEntry,
  copied: CopiedPieces,
): Promise<readonly WantedRecord[]> {
  const records: WantedRecord[] = [];
  const needed = new NeededRecords(async (location) => {
    const place = pieceLocationKey(location);
    const isPinned = location !== entry.record;
    if ((isPinned ? copied.pinnable : copied.backups).has(place)) return { before: [] };
    const record = await source.readRecord(location);
    records.unshift({ stream: keyOf(entry), place, record, isPinned });
    return record;
  });
  await needed.addBackup(entry.record);
  return records;
}

export interface SnapshotCopyContext extends Context {
  readonly source: PieceSource;
  readonly target: Repository;
  readonly run: Run;
  readonly copied: CopiedPieces;
  readonly sieve: SegmentSieve;
  /** Stores the segments. */
  readonly writer: PieceWriter;
  /** Write a checkpoint after this many bytes, so that a killed copy can resume. */
  readonly noteAfterBytes: number;
  readonly onBytes?: ((done: number) => void) | undefined;
}

/** Copies the planned pieces. Damage in the source stops only its own stream. Throws the other errors of both stores. */
export async function copyPieces(context: SnapshotCopyContext, plan: SnapshotCopyPlan): Promise<CopiedStreams> {
  const { writer, copied, noteAfterBytes, signal, onBytes } = context;
  const { snapshot, records, segments } = plan;
  const damaged = new Map(plan.damaged);
  let done = 0;
  for (const group of groupsOf(segments, noteAfterBytes)) {
    await inParallel(group, concurrency, async (wanted) => {
      signal?.throwIfAborted();
      try {
        if (!damaged.has(wanted.stream)) await copySegment(context, wanted);
      } catch (error) {
        if (!isDamage(error)) throw error;
        damaged.set(wanted.stream, error);
      }
      done += wanted.segment.length;
      onBytes?.(done);
    });
    if (group.at(-1) === segments.at(-1)) break;
    await writer.finish();
    await copied.keep(group.filter(({ isThere, stream }) => !isThere && !damaged.has(stream)).map(({ key }) => key));
  }
  for (const wanted of records) if (!damaged.has(wanted.stream)) await copyRecord(context, wanted);
  const entries = snapshot.streams
    .filter((entry) => !damaged.has(keyOf(entry)))
    .map((entry) => ({ ...entry, ...(copied.backups.get(pieceLocationKey(entry.record)) as CopiedRecord) }));
  return { entries, damaged };
}

/** Splits segments into groups of at least `bytes` bytes. */
function groupsOf(segments: readonly WantedSegment[], bytes: number): readonly (readonly WantedSegment[])[] {
  const groups: WantedSegment[][] = [];
  let size = Number.POSITIVE_INFINITY;
  for (const wanted of segments) {
    if (size >= bytes) {
      groups.push([]);
      size = 0;
    }
    groups.at(-1)?.push(wanted);
    size += wanted.segment.length;
  }
  return groups;
}

async function copySegment(
  { source, target, writer, copied, sieve }: SnapshotCopyContext,
  { key, segment, live, isThere, marks }: WantedSegment,
): Promise<void> {
  const stored = await source.readPiece(segment);
  const kept = sieve.keep(segment, stored, live);
  if (marks.length > 0) {
    const known = new Map(marks.map(({ sequence, mark }) => [sequence, mark]));
    sieve.reader.read(stored, (batch) => {
      for (let row = 0; row < batch.count; row++) {
        const mark = known.get(batch.rows.sequence[row] as number);
        if (mark !== undefined) copied.marks.set(mark, hashMessage(batch, row, target.hash));
      }
    });
  }
  if (isThere) return;
  const copy = await storeSegment(writer, kept);
  copied.segments.set(key, { copy, only: kept.messages < segment.messages ? live : undefined });
}

async function copyRecord(
  { run, copied }: SnapshotCopyContext,
  { place, record, isPinned }: WantedRecord,
): Promise<void> {
  const copy: StreamRecord = {
    ...record,
    pages: copied.pages.get(keyOf(record)),
    segments: record.segments.map(
      (segment) => (copied.segments.get(segmentKey(record, segment)) as CopiedSegment).copy,
    ),
    // A deleted message may be in no segment. Its mark is dropped, because it cannot be computed.
    marks: record.marks.flatMap(({ sequence, mark }) => {
      const copiedMark = copied.marks.get(mark);
      return copiedMark === undefined ? [] : [{ sequence, mark: copiedMark }];
    }),
    // A pinned record keeps its own pins, because they say when the stream was replaced. Nobody follows them, so their
    // backups need not be in the target.
    before: record.before.map((pin) => ({ ...pin, packs: [], ...copied.pinnable.get(pieceLocationKey(pin.record)) })),
  };
  // The copy has index pages only where the original has them.
  const { pages, ...written } = await storeRecord(run, copy, record.pages ? 0 : Number.POSITIVE_INFINITY);
  copied.pages.set(keyOf(record), pages);
  copied.pinnable.set(place, { record: written.record, packs: packsToPin({ ...copy, pages }) });
  if (!isPinned) copied.backups.set(place, written);
}
