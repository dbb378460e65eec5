import { isRelightError } from "../../errors.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { hasRetentionLimits, rewriteSegments } from "./compact-segments.ts";
import { SegmentComparer } from "./compare-segments.ts";
import { liveShare, planFrugalMerges, planSegmentMerges } from "./merge-levels.ts";
import type { StoreContext } from "./store-context.ts";
import type { StoredMessages } from "./store-messages.ts";

export interface MergedSegments {
  readonly segments: readonly Segment[];
  /** The server has other messages than a segment that was to be merged. That segment was kept. */
  readonly differs: boolean;
}

/** Once limits remove messages, this share of the oldest ones will go too soon to be worth a merge. */
const expiringShare = 0.25;

/**
 * Merges the small segments that earlier backups have left, so that a restore needs few requests. See
 * docs/design/growth.md. Throws only if the run is cancelled.
 */
export async function mergeSegments(
  context: StoreContext,
  stored: Pick<StoredMessages, "info" | "live" | "segments">,
  lastRecord: StreamRecord | undefined,
): Promise<MergedSegments> {
  const { run, mergeBudget } = context;
  const { info, live, segments } = stored;
  if (lastRecord === undefined || mergeBudget === undefined) return { segments, differs: false };
  const isFromEarlierRun = ({ pack }: Segment): boolean => run.isUsable(pack);
  const newSegments = segments.filter((segment) => !isFromEarlierRun(segment));
  mergeBudget.earn(newSegments.reduce((sum, { bytes }) => sum + bytes, 0));

  const expiringCount =
    hasRetentionLimits(info.config) && live.first > lastRecord.live.first ? expiringShare * live.count : 0;
  const mayMerge = (segment: Segment): boolean =>
    isFromEarlierRun(segment) &&
    segment !== segments.at(-1) &&
    live.countUpTo(segment.first - 1) >= expiringCount &&
    // The work is lost if a message is deleted meanwhile, which is likely where that has just happened.
    liveShare(segment, live) === liveShare(segment, lastRecord.live);
  const replacements = new Map<Segment, readonly Segment[]>();
  let differs = false;
  const groups = run.hasPerStreamRetention
    ? planFrugalMerges(segments, live, { mayMerge, now: Date.parse(context.started) })
    : planSegmentMerges(segments, live, mayMerge);
  for (const group of groups) {
    if (!mergeBudget.spend(group.liveBytes)) break;
    const merged = await mergeGroup(context, stored, group.segments);
    differs = merged === "differs";
    if (merged === "differs" || merged === "failed") break;
    // The merged segments take the place of the first one, and the others are dropped.
    for (const segment of group.segments) replacements.set(segment, segment === group.segments[0] ? merged : []);
  }
  return { segments: segments.flatMap((segment) => replacements.get(segment) ?? segment), differs };
}

/** A damaged replica must not replace good messages, so what arrives is compared with the stored segments. */
async function mergeGroup(
  context: StoreContext,
  stored: Pick<StoredMessages, "info" | "live">,
  segments: readonly Segment[],
): Promise<readonly Segment[] | "differs" | "failed"> {
  // A segment that cannot be compared is replaced without a check, so `onUnreadable` has nothing to do.
  const range = { first: 0, last: Number.POSITIVE_INFINITY, onUnreadable: async () => {} };
  const comparer = new SegmentComparer(context, { segments, live: stored.live }, range);
  try {
    const written = await rewriteSegments(context, stored, segments, comparer);
    await comparer.finish();
    return comparer.changed.count > 0 ? "differs" : (written ?? "failed");
  } catch (error) {
    context.signal?.throwIfAborted();
    // The backup is complete without the merge. If a pack could not be written, the commit fails.
    if (isRelightError(error)) return "failed";
    throw error;
  }
}
