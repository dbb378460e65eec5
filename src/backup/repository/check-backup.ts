// Scrubs a stream's last backup: reads stored messages from the server again, and compares them. Each run checks one
// slice, so that an error in an incremental backup is not carried forward forever.

import { isRelightError } from "../../errors.ts";
import { sequenceDifference } from "../../formats/compare-outlines.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Difference } from "../../repository/reports/differences.ts";
import { storeSegment } from "../../repository/snapshots/metadata-piece.ts";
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

/** The verdict on a stream's last backup. `compared`: how far the rolling comparison has got, for the new entry. */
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

/** The record of the last backup, and the live stream. */
interface BackupAndStream {
  readonly record: StreamRecord;
  readonly info: StreamInfo;
}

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
  backup: LastBackup,
  { info, isInDoubt }: { readonly info: StreamInfo; readonly isInDoubt: boolean },
): Promise<CheckedBackup> {
  return isInDoubt ? await checkWholeBackup(context, backup, info) : await checkDueSlice(context, backup, info);
}

async function checkDueSlice(context: StoreContext, backup: LastBackup, info: StreamInfo): Promise<CheckedBackup> {
  const { entry, record } = backup;
  const slice = dueSlice(record, entry, { now: context.started, withinMs: context.compareWithinMs });
  const dueRanges = slice.first <= slice.last ? [slice] : [];
  const ranges = [...dueRanges, ...rangesToRepack(context, record, slice)];
  if (ranges.length === 0) return { kind: "unread", compared: slice.compared };

  try {
    const { comparison, repaired } = await compareRanges(context, { record, info }, ranges);
    if (matchesServer(record, comparison)) return { kind: "confirmed", compared: slice.compared, record: repaired };
  } catch (error) {
    if (!needsServerSnapshot(error)) throw error;
    const isLastSlice = slice.last === record.through;
    const isRepack = context.leaving !== undefined;
    if (isLastSlice || isRepack) return { kind: "unconfirmed" };
    // Defer the comparison until the whole stream is due. Resetting the cursor `next` keeps this slice due.
    return { kind: "unread", compared: { ...slice.compared, next: slice.first } };
  }
  return await checkWholeBackup(context, backup, info);
}

async function checkWholeBackup(context: StoreContext, backup: LastBackup, info: StreamInfo): Promise<CheckedBackup> {
  const { record } = backup;
  const slice = wholeSlice(record, context.started);
  const ranges = [slice, ...rangesToRepack(context, record, slice)];
  try {
    const { other: divergence } = await compareEnd(context, record, info);
    if (divergence !== undefined) return { kind: "diverged", reason: divergence };

    const { comparison, repaired } = await compareRanges(context, { record, info }, ranges);
    if (matchesServer(record, comparison)) return { kind: "confirmed", compared: slice.compared, record: repaired };
    return classifyMismatch(backup, info, comparison);
  } catch (error) {
    if (!needsServerSnapshot(error)) throw error;
    return { kind: "unconfirmed" };
  }
}

/** The stream cannot be read by sequence, but only as a whole, through a server snapshot. */
const needsServerSnapshot = (error: unknown): boolean => isRelightError(error, "SNAPSHOT_UNSUPPORTED");

const matchesServer = (record: StreamRecord, { changed, arrived }: SegmentComparison): boolean =>
  changed.count === 0 && lackingIn(record, arrived).count === 0;

/** The backup is at fault, unless the only mismatch is that deleted messages have reappeared on the server. */
function classifyMismatch(backup: LastBackup, info: StreamInfo, comparison: SegmentComparison): CheckedBackup {
  const hasOtherMessages = comparison.changed.count > 0;
  const missed = hasMissedMessages(backup, info) ? lackingIn(backup.record, comparison.arrived) : new SequenceRanges();
  if (!hasOtherMessages && missed.count === 0) return { kind: "unconfirmed" };
  return { kind: "differed", difference: describeDifference(backup, comparison, missed), hasOtherMessages };
}

/** A repack copies live messages out of some packs. Returns their ranges, except for those in the slice. Pure. */
function rangesToRepack({ leaving: repack }: StoreContext, { segments }: StreamRecord, slice: Range): readonly Range[] {
  if (!repack) return [];
  const ranges: { first: number; last: number }[] = [];
  for (const [index, { pack, first, last }] of segments.entries()) {
    const overlapsSlice = Math.max(first, slice.first) <= Math.min(last, slice.last);
    if (!repack.packs.has(pack) || overlapsSlice) continue;
    const currentRange = ranges.at(-1);
    if (currentRange && currentRange.last === segments[index - 1]?.last) currentRange.last = last;
    else ranges.push({ first, last });
  }
  return ranges;
}

/** Also returns the record with replacements for the segments that were unreadable or are being repacked. */
async function compareRanges(
  context: StoreContext,
  { record, info }: BackupAndStream,
  ranges: readonly Range[],
): Promise<{ readonly comparison: SegmentComparison; readonly repaired: StreamRecord }> {
  const { leaving: repack, run } = context;
  const replacements = new Map<Segment, Segment[]>();
  const replace = async (stored: Segment, fromServer: readonly CutSegment[]): Promise<void> => {
    // `run.survivors` keeps rewritten old messages in separate packs from new ones.
    const writer = repack?.packs.has(stored.pack) ? repack.writer : run.survivors;
    replacements.set(stored, []);
    for (const { marks: _marks, ...segment } of fromServer) {
      replacements.get(stored)?.push(await storeSegment(writer, segment));
    }
  };
  const onCompared = async (stored: Segment, fromServer: readonly CutSegment[]): Promise<void> => {
    if (repack?.packs.has(stored.pack)) await replace(stored, fromServer);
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
  return { comparison, repaired: replaceSegments(record, replacements, comparison.arrived) };
}

/** The new segments hold only the messages that `arrived` from the server, so the others leave the record. */
function replaceSegments(
  record: StreamRecord,
  replacements: ReadonlyMap<Segment, readonly Segment[]>,
  arrived: SequenceRanges,
): StreamRecord {
  if (replacements.size === 0) return record;
  const spans = record.segments
    .filter((segment) => replacements.has(segment))
    .map((segment) => [segment.first, segment.last] as const);
  const gone = SequenceRanges.from(spans).difference(arrived);
  const segments = record.segments.flatMap((segment) => replacements.get(segment) ?? segment);
  return { ...record, segments, live: record.live.difference(gone) };
}

/**
 * The server has old messages that the backup lacks. Returns true if the backup missed them, and false if they were
 * deleted and then resurrected by a restore or a crash. Only a backup that was never fully compared can have missed
 * any: it may have read a lagging replica, or taken equal counts for equal sequences.
 */
function hasMissedMessages({ entry, record }: LastBackup, { state: liveState }: StreamInfo): boolean {
  const wasFullyCompared = Boolean(entry.compared?.at);
  if (wasFullyCompared) return false;

  const { live: storedSequences, through: lastStoredSequence } = record;
  // A backup of a busy stream may read past its planned end, but `record.state` does not count those messages.
  const plannedEndSequence = record.exactThrough ?? lastStoredSequence;
  const storedFewerThanReported = storedSequences.countUpTo(plannedEndSequence) < record.state.messages;
  if (storedFewerThanReported) return true;

  const retainedCount = storedSequences.count - storedSequences.countUpTo(liveState.first_seq - 1);
  const publishedSinceCount = liveState.last_seq - lastStoredSequence;
  const expectedLiveCount = retainedCount + publishedSinceCount;
  // Resurrected messages would have changed the server's count. If it is as expected, the backup has the right number
  // of messages but the wrong ones: for example, sequences 1 and 3 where the server has 1 and 2.
  return liveState.messages === expectedLiveCount;
}

/** Says what differs, and that the backups taken between `from` and `until` are affected. */
function describeDifference(
  { entry, record }: LastBackup,
  comparison: SegmentComparison,
  missed: SequenceRanges,
): Difference {
  const { account, stream, takenAt: until } = entry;
  const { changed, sinceMs: oldestMismatchMs } = comparison;
  // Backups from before the server got these messages, or from before another stream took the name, were right.
  const previousStreamBackup = record.before.find(({ isContinued }) => !isContinued);
  const historyStartMs = previousStreamBackup ? Date.parse(previousStreamBackup.takenAt) + 1 : 0;
  const firstAffectedMs = Math.max(oldestMismatchMs - marginMs, historyStartMs);
  const from = new Date(Math.min(firstAffectedMs, Date.parse(until))).toISOString();
  const parts = [...sequenceDifference(changed, "different"), ...sequenceDifference(missed, "missing")];
  return { account, stream, from, until, first: changed.union(missed).first, text: parts.join("; ") };
}
