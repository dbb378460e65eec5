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
  /** It is the same stream, and backups of it are wrong. `hasOtherMessages`: they do not just lack some. */
  | { readonly kind: "differed"; readonly difference: Difference; readonly hasOtherMessages: boolean }
  /** The whole stream has to be read, for example because deleted messages came back. */
  | { readonly kind: "unconfirmed" };

type Range = Pick<Slice, "first" | "last">;

/** A store's clock has whole seconds, and a backup notes its time before it asks the server. */
const marginMs = 1_000;

/**
 * Compares the slice of a backup that is due with the stream's leader, or all of it if `isInDoubt`. One difference puts
 * all of it in doubt. Segments that have to leave their packs are compared too, and replaced. Throws what reading the stream and the repository throw.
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
  const ranges = [...(slice.first > slice.last ? [] : [slice]), ...leavingRanges(context, record, slice)];
  if (ranges.length === 0) return { kind: "unread", compared };
  try {
    const { other } = isInDoubt ? await compareEnd(context, record, info) : {};
    if (other !== undefined) return { kind: "diverged", reason: other };
    const { found, repaired } = await compareRanges(context, { record, info }, ranges);
    const lacking = lackingIn(record, found.arrived);
    if (found.changed.count + lacking.count === 0) return { kind: "confirmed", compared, record: repaired };
    if (!isInDoubt) return await checkBackup(context, last, { info, isInDoubt: true });
    const missed = wereMissed(last, info) ? lacking : new SequenceRanges();
    if (found.changed.count + missed.count === 0) return { kind: "unconfirmed" };
    const difference = differenceOf(last, found, missed);
    return { kind: "differed", difference, hasOtherMessages: found.changed.count > 0 };
  } catch (error) {
    if (!isRelightError(error, "SNAPSHOT_UNSUPPORTED")) throw error;
    // A snapshot has the whole stream, so it waits until the whole stream is due.
    const isDue = slice.last === record.through || context.leaving !== undefined;
    return isDue ? { kind: "unconfirmed" } : { kind: "unread", compared: { ...compared, next: slice.first } };
  }
}

/** The ranges of neighbouring segments that have to leave their packs, and that the slice lacks. Pure. */
function leavingRanges({ leaving }: StoreContext, { segments }: StreamRecord, slice: Range): readonly Range[] {
  const ranges: { first: number; last: number }[] = [];
  for (const [index, { pack, first, last }] of leaving ? segments.entries() : []) {
    if (!leaving?.packs.has(pack) || Math.max(first, slice.first) <= Math.min(last, slice.last)) continue;
    const open = ranges.at(-1);
    if (open && open.last === segments[index - 1]?.last) open.last = last;
    else ranges.push({ first, last });
  }
  return ranges;
}

async function compareRanges(
  context: StoreContext,
  { record, info }: { readonly record: StreamRecord; readonly info: StreamInfo },
  ranges: readonly Range[],
): Promise<{ readonly found: SegmentComparison; readonly repaired: StreamRecord }> {
  const { leaving, run } = context;
  const replaced = new Map<Segment, Segment[]>();
  const replace = async (stored: Segment, current: readonly CutSegment[]): Promise<void> => {
    const writer = leaving?.packs.has(stored.pack) ? leaving.writer : run.survivors;
    replaced.set(stored, []);
    for (const { content, marks: _marks, ...about } of current) {
      replaced.get(stored)?.push({ ...about, ...(await writer.add(content)) });
    }
  };
  const onCompared = async (stored: Segment, current: readonly CutSegment[]): Promise<void> => {
    if (leaving?.packs.has(stored.pack)) await replace(stored, current);
  };
  let found: SegmentComparison = { arrived: new SequenceRanges(), changed: new SequenceRanges(), sinceMs: Infinity };
  for (const { first, last } of ranges) {
    // What cannot be compared is stored again, so that it is right in any case.
    const one = await compareSegments(context, { record, info }, { first, last, onUnreadable: replace, onCompared });
    found = {
      arrived: found.arrived.union(one.arrived),
      changed: found.changed.union(one.changed),
      sinceMs: Math.min(found.sinceMs, one.sinceMs),
    };
  }
  if (replaced.size === 0) return { found, repaired: record };
  const spans = record.segments.filter((one) => replaced.has(one)).map((one) => [one.first, one.last] as const);
  const gone = SequenceRanges.from(spans).difference(found.arrived);
  const segments = record.segments.flatMap((segment) => replaced.get(segment) ?? segment);
  return { found, repaired: { ...record, segments, live: record.live.difference(gone) } };
}

/**
 * Whether the backup may have missed the messages that it lacks. Otherwise they came back since, by a restore or a
 * crash, and the backup was right. A backup that was never compared may have trusted a follower, or equal counts.
 */
function wereMissed({ entry, record }: LastBackup, { state }: StreamInfo): boolean {
  if (entry.compared?.at) return false;
  const isShort = record.live.countUpTo(record.exactThrough ?? record.through) < record.state.messages;
  const older = record.live.count - record.live.countUpTo(state.first_seq - 1);
  return isShort || older + state.last_seq - record.through === state.messages;
}

function differenceOf({ entry, record }: LastBackup, found: SegmentComparison, missed: SequenceRanges): Difference {
  const { account, stream, takenAt: until } = entry;
  const { changed, sinceMs } = found;
  // Backups from before the server got these messages, or from before another stream took the name, were right.
  const branchedMs = Date.parse(record.before.find(({ isContinued }) => !isContinued)?.takenAt ?? "") + 1 || 0;
  const from = new Date(Math.min(Math.max(sinceMs - marginMs, branchedMs), Date.parse(until))).toISOString();
  const parts = [...sequenceDifference(changed, "different"), ...sequenceDifference(missed, "missing")];
  return { account, stream, from, until, first: changed.union(missed).first, text: parts.join("; ") };
}
