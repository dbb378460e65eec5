import { RelightError } from "../../errors.ts";
import { type PiecePlace, placeOf } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Run } from "../../repository/runs/run.ts";
import { markOf } from "../../repository/snapshots/keyed-hash.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { storeRecord } from "../../repository/snapshots/record-index.ts";
import { SegmentReader } from "../../repository/snapshots/segment-reader.ts";
import type { Snapshot, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { MessageMark, Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { Context } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { CopiedPieces, CopiedRecord } from "./copied-pieces.ts";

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
  readonly segment: Segment;
  /** The marks in this segment that the target does not have yet. */
  readonly marks: readonly MessageMark[];
}

/** Pieces that are read and written in parallel. */
const atOnce = 4;

export async function planSnapshotCopy(
  source: Repository,
  snapshot: Snapshot,
  copied: CopiedPieces,
): Promise<SnapshotCopyPlan> {
  const records = new Map<string, StreamRecord>();
  const visit = async (place: PiecePlace): Promise<void> => {
    if (copied.records.has(placeOf(place)) || records.has(placeOf(place))) return;
    const record = await source.readRecord(place);
    for (const earlier of record.before) await visit(earlier.record);
    records.set(placeOf(place), record);
  };
  for (const { record } of snapshot.streams) await visit(record);
  const wanted = new Map<string, WantedSegment>();
  for (const { segments, marks } of records.values()) {
    for (const segment of segments) {
      const place = placeOf(segment);
      const isInside = ({ sequence, mark }: MessageMark): boolean =>
        sequence >= segment.first && sequence <= segment.last && !copied.marks.has(mark);
      const unknown = [...(wanted.get(place)?.marks ?? []), ...marks.filter(isInside)];
      if (unknown.length > 0 || !copied.segments.has(place)) wanted.set(place, { segment, marks: unknown });
    }
  }
  // Sort by pack, so that each pack is read once.
  const segments = [...wanted.values()].sort(({ segment: a }, { segment: b }) =>
    a.pack < b.pack ? -1 : a.pack > b.pack ? 1 : a.offset - b.offset,
  );
  return { snapshot, records, segments, bytes: segments.reduce((sum, { segment }) => sum + segment.length, 0) };
}

export interface SnapshotCopyContext extends Context {
  readonly source: Repository;
  readonly target: Repository;
  readonly run: Run;
  readonly copied: CopiedPieces;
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
  const { run, copied, noteAfterBytes, signal, onBytes } = context;
  let done = 0;
  for (const group of groupsOf(segments, noteAfterBytes)) {
    const reader = new SegmentReader();
    const places = group.map(({ segment }) => placeOf(segment)).filter((place) => !copied.segments.has(place));
    await inParallel(group, atOnce, async (wanted) => {
      signal?.throwIfAborted();
      await copySegment(context, wanted, reader);
      done += wanted.segment.length;
      onBytes?.(done);
    });
    if (group.at(-1) === segments.at(-1)) break;
    await run.messages.finish();
    await copied.keep(places);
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
  { source, target, run, copied }: SnapshotCopyContext,
  { segment, marks }: WantedSegment,
  reader: SegmentReader,
): Promise<void> {
  const content = await source.readPiece(segment);
  if (source.hash.ofSegment(content) !== segment.name) throw damaged(segment);
  if (marks.length > 0) {
    const known = new Map(marks.map(({ sequence, mark }) => [sequence, mark]));
    reader.read(content, (batch) => {
      for (let row = 0; row < batch.count; row++) {
        const mark = known.get(batch.rows.sequence[row] as number);
        if (mark !== undefined) copied.marks.set(mark, markOf(batch, row, target.hash));
      }
    });
  }
  if (copied.segments.has(placeOf(segment))) return;
  const place = await run.messages.add(content);
  copied.segments.set(placeOf(segment), { ...segment, ...place, name: target.hash.ofSegment(content) });
}

async function copyRecord({ run, copied }: SnapshotCopyContext, record: StreamRecord): Promise<CopiedRecord> {
  const copy: StreamRecord = {
    ...record,
    pages: copied.pages.get(keyOf(record)),
    segments: record.segments.map((segment) => copied.segments.get(placeOf(segment)) as Segment),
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
  copied.records.get(placeOf(place)) as CopiedRecord;

function damaged({ pack, offset, first, last }: Segment): RelightError {
  const message = `messages ${first} to ${last} in packs/${pack} are not what was stored`;
  return new RelightError("REPOSITORY_DAMAGED", message, { context: { pack, offset } });
}
