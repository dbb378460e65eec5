import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { byPlace, type PiecePlace, pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Run } from "../../repository/runs/run.ts";
import type { PieceWriter } from "../../repository/snapshots/catalogue.ts";
import { hashMessage } from "../../repository/snapshots/keyed-hash.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { storeRecord } from "../../repository/snapshots/record-index.ts";
import { type SegmentSieve, sequencesInSegment } from "../../repository/snapshots/segment-sieve.ts";
import type { Snapshot, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { MessageMark, Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { Context } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { type CopiedPieces, type CopiedRecord, type CopiedSegment, segmentKey } from "./copied-pieces.ts";

/** The pieces of a snapshot that the target lacks. */
export interface SnapshotCopyPlan {
  readonly snapshot: Snapshot;
  /** Keyed by location in the source. Records of earlier streams come before the records that refer to them. */
  readonly records: ReadonlyMap<string, StreamRecord>;
  readonly segments: readonly WantedSegment[];
  /** The stored size of the segments in the source. */
  readonly bytes: number;
}

interface WantedSegment {
  readonly key: string;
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
  source: Repository,
  snapshot: Snapshot,
  copied: CopiedPieces,
): Promise<SnapshotCopyPlan> {
  const records = new Map<string, StreamRecord>();
  const visit = async (place: PiecePlace): Promise<void> => {
    if (copied.records.has(pieceLocationKey(place)) || records.has(pieceLocationKey(place))) return;
    const record = await source.readRecord(place);
    for (const earlier of record.before) await visit(earlier.record);
    records.set(pieceLocationKey(place), record);
  };
  for (const { record } of snapshot.streams) await visit(record);
  const named = new Map<string, WantedSegment>();
  for (const record of records.values()) {
    for (const segment of record.segments) {
      const key = segmentKey(record, segment);
      const isInside = ({ sequence, mark }: MessageMark): boolean =>
        sequence >= segment.first && sequence <= segment.last && !copied.marks.has(mark);
      const { marks = [], live: earlier } = named.get(key) ?? {};
      const own = sequencesInSegment(segment, record.live);
      const live = earlier?.union(own) ?? own;
      const known = copied.segments.get(key);
      const isThere = known !== undefined && (known.only === undefined || live.difference(known.only).count === 0);
      named.set(key, { key, segment, live, isThere, marks: [...marks, ...record.marks.filter(isInside)] });
    }
  }
  // Sort by pack, so that each pack is read once.
  const segments = [...named.values()]
    .filter(({ isThere, marks }) => !isThere || marks.length > 0)
    .sort((a, b) => byPlace(a.segment, b.segment));
  return { snapshot, records, segments, bytes: segments.reduce((sum, { segment }) => sum + segment.length, 0) };
}

export interface SnapshotCopyContext extends Context {
  readonly source: Repository;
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

/**
 * Copies the planned pieces, and returns the snapshot's stream entries for the target. Throws REPOSITORY_DAMAGED and
 * the errors of both stores.
 */
export async function copyPieces(
  context: SnapshotCopyContext,
  { snapshot, records, segments }: SnapshotCopyPlan,
): Promise<readonly StreamEntry[]> {
  const { writer, copied, noteAfterBytes, signal, onBytes } = context;
  let done = 0;
  for (const group of groupsOf(segments, noteAfterBytes)) {
    await inParallel(group, concurrency, async (wanted) => {
      signal?.throwIfAborted();
      await copySegment(context, wanted);
      done += wanted.segment.length;
      onBytes?.(done);
    });
    if (group.at(-1) === segments.at(-1)) break;
    await writer.finish();
    await copied.keep(group.filter(({ isThere }) => !isThere).map(({ key }) => key));
  }
  for (const [place, record] of records) copied.records.set(place, await copyRecord(context, record));
  return snapshot.streams.map((entry) => ({ ...entry, ...copyOf(copied, entry.record) }));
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
  const { content, ...about } = sieve.keep(segment, stored, live);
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
  const copy = { ...about, ...(await writer.add(content)) };
  copied.segments.set(key, { copy, only: about.messages < segment.messages ? live : undefined });
}

async function copyRecord({ run, copied }: SnapshotCopyContext, record: StreamRecord): Promise<CopiedRecord> {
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
    before: record.before.map((earlier) => ({ ...earlier, ...copyOf(copied, earlier.record) })),
  };
  // The copy has index pages only where the original has them.
  const { pages, ...written } = await storeRecord(run, copy, record.pages ? 0 : Number.POSITIVE_INFINITY);
  copied.pages.set(keyOf(record), pages);
  return written;
}

const copyOf = (copied: CopiedPieces, place: PiecePlace): CopiedRecord =>
  copied.records.get(pieceLocationKey(place)) as CopiedRecord;
