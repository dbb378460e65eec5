// Scrubs a stream's last backup: reads stored messages from the server again, and compares them. Each run checks one
// slice, so that an error in an incremental backup is not carried forward forever.

import { isRelightError } from "../../errors.ts";
import { sequenceDifference } from "../../formats/compare-outlines.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Difference } from "../../repository/reports/differences.ts";
import type { CutSegment } from "../../repository/snapshots/segment-cutter.ts";
import type { Compared, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { compareSegments, type SegmentComparison } from "./compare-segments.ts";
import { dueSlice, type Slice, wholeSlice } from "./comparison-slice.ts";
import { compareEnd } from "./continue-stream.ts";
import { lackingIn } from "./disagreement.ts";
import type { StoreContext } from "./store-context.ts";

export interface LastBackup {
  readonly entry: StreamEntry;
  readonly record: StreamRecord;
}

/** What the server says about the last backup of a stream. */
export type CheckedBackup =
  /** Nothing was due. */
  | { readonly kind: "unread"; readonly compared: Compared }
  /** The backup can be continued. In `record`, the segments that could not be compared are replaced. */
  | { readonly kind: "confirmed"; readonly compared: Compared; readonly record: StreamRecord }
  /** It is another stream. */
  | { readonly kind: "diverged"; readonly reason: string }
  /**
   * It is the same stream, but its backups are wrong. `hasOtherMessages`: messages differ, and are not just missing.
   */
  | { readonly kind: "differed"; readonly difference: Difference; readonly hasOtherMessages: boolean }
  /** The whole stream has to be read, for example because deleted messages came back. */
  | { readonly kind: "unconfirmed" };

type Range = Pick<Slice, "first" | "last">;

/** A store's clock has whole seconds, and a backup notes its time before it asks the server. */
const marginMs = 1_000;

/**
 * Compares the slice that is due with the stream's leader, or the whole backup if `isInDoubt`. Any difference
 * escalates to a full comparison. During a repack, the segments to move are compared too, and rewritten.
 *
 * Throws what reading the stream and the repository throw.
 */
export async function checkBackup(
  context: StoreContext,
  last: LastBackup,
  { info, isInDoubt }: { readonly info: StreamInfo; readonly isInDoubt: boolean },
): Promise<CheckedBackup> {
  const { entry, record } = last;
  const now = context.started;
  const whole = wholeSlice(record, now);
  const slice = isInDoubt ? whole : dueSlice(record, entry, { now, withinMs: context.compareWithinMs });
  const { compared } = slice;
  const dueRanges = slice.first <= slice.last ? [slice] : [];
  const ranges = [...dueRanges, ...rangesToRepack(context, record, slice)];
  if (ranges.length === 0) return { kind: "unread", compared };
  try {
    const { other: divergence } = isInDoubt ? await compareEnd(context, record, info) : {};
    if (divergence !== undefined) return { kind: "diverged", reason: divergence };

    const { comparison, repaired } = await compareRanges(context, { record, info }, ranges);
    const lacking = lackingIn(record, comparison.arrived);
    if (comparison.changed.count + lacking.count === 0) return { kind: "confirmed", compared, record: repaired };
    if (!isInDoubt) return await checkBackup(context, last, { info, isInDoubt: true });

    const missed = wereMissed(last, info) ? lacking : new SequenceRanges();
    if (comparison.changed.count + missed.count === 0) return { kind: "unconfirmed" };
    const difference = differenceOf(last, comparison, missed);
    return { kind: "differed", difference, hasOtherMessages: comparison.changed.count > 0 };
  } catch (error) {
    if (!isRelightError(error, "SNAPSHOT_UNSUPPORTED")) throw error;
    // This stream can only be read through a server snapshot, so defer the comparison until all of it is due.
    const isDue = slice.last === record.through || context.leaving !== undefined;
    // Resetting the cursor `next` keeps the skipped slice due.
    return isDue ? { kind: "unconfirmed" } : { kind: "unread", compared: { ...compared, next: slice.first } };
  }
}

/** The runs of adjacent segments outside the slice that are in `leaving.packs`, the packs being repacked. Pure. */
function rangesToRepack({ leaving }: StoreContext, { segments }: StreamRecord, slice: Range): readonly Range[] {
  if (!leaving) return [];
  const ranges: { first: number; last: number }[] = [];
  for (const [index, { pack, first, last }] of segments.entries()) {
    const overlapsSlice = Math.max(first, slice.first) <= Math.min(last, slice.last);
    if (!leaving.packs.has(pack) || overlapsSlice) continue;
    const currentRange = ranges.at(-1);
    if (currentRange && currentRange.last === segments[index - 1]?.last) currentRange.last = last;
    else ranges.push({ first, last });
  }
  return ranges;
}

/** Also returns the record with new segments in place of those that were unreadable or are being repacked. */
async function compareRanges(
  context: StoreContext,
  { record, info }: { readonly record: StreamRecord; readonly info: StreamInfo },
  ranges: readonly Range[],
): Promise<{ readonly comparison: SegmentComparison; readonly repaired: StreamRecord }> {
  const { leaving, run } = context;
  const replaced = new Map<Segment, Segment[]>();
  const replace = async (stored: Segment, current: readonly CutSegment[]): Promise<void> => {
    // `run.survivors` keeps rewritten old messages in separate packs from new ones.
    const writer = leaving?.packs.has(stored.pack) ? leaving.writer : run.survivors;
    replaced.set(stored, []);
    for (const { content, marks: _marks, ...metadata } of current) {
      replaced.get(stored)?.push({ ...metadata, ...(await writer.add(content)) });
    }
  };
  const onCompared = async (stored: Segment, current: readonly CutSegment[]): Promise<void> => {
    if (leaving?.packs.has(stored.pack)) await replace(stored, current);
  };
  let comparison: SegmentComparison = {
    arrived: new SequenceRanges(),
    changed: new SequenceRanges(),
    sinceMs: Infinity,
  };
  for (const { first, last } of ranges) {
    // What cannot be compared is stored again, so that it is right in any case.
    const rangeResult = await compareSegments(
      context,
      { record, info },
      { first, last, onUnreadable: replace, onCompared },
    );
    comparison = {
      arrived: comparison.arrived.union(rangeResult.arrived),
      changed: comparison.changed.union(rangeResult.changed),
      sinceMs: Math.min(comparison.sinceMs, rangeResult.sinceMs),
    };
  }
  if (replaced.size === 0) return { comparison, repaired: record };
  const spans = record.segments
    .filter((segment) => replaced.has(segment))
    .map((segment) => [segment.first, segment.last] as const);
  const gone = SequenceRanges.from(spans).difference(comparison.arrived);
  const segments = record.segments.flatMap((segment) => replaced.get(segment) ?? segment);
  return { comparison, repaired: { ...record, segments, live: record.live.difference(gone) } };
}

/**
 * The server has old messages that the backup lacks. Returns true if the backup missed them, and false if they were
 * deleted and then resurrected by a restore or a crash. Only a backup that was never fully compared can have missed
 * any: it may have read a lagging replica, or taken equal counts for equal sequences.
 */
function wereMissed({ entry, record }: LastBackup, { state }: StreamInfo): boolean {
  if (entry.compared?.at) return false;
  const storedFewerThanReported = record.live.countUpTo(record.exactThrough ?? record.through) < record.state.messages;
  const retained = record.live.count - record.live.countUpTo(state.first_seq - 1);
  const countsHideDifference = retained + state.last_seq - record.through === state.messages;
  return storedFewerThanReported || countsHideDifference;
}

function differenceOf(
  { entry, record }: LastBackup,
  comparison: SegmentComparison,
  missed: SequenceRanges,
): Difference {
  const { account, stream, takenAt: until } = entry;
  const { changed, sinceMs } = comparison;
  // Backups from before the server got these messages, or from before another stream took the name, were right.
  const lastBreak = record.before.find(({ isContinued }) => !isContinued);
  const historyStartMs = lastBreak ? Date.parse(lastBreak.takenAt) + 1 : 0;
  const firstAffectedMs = Math.max(sinceMs - marginMs, historyStartMs);
  const from = new Date(Math.min(firstAffectedMs, Date.parse(until))).toISOString();
  const parts = [...sequenceDifference(changed, "different"), ...sequenceDifference(missed, "missing")];
  return { account, stream, from, until, first: changed.union(missed).first, text: parts.join("; ") };
}
