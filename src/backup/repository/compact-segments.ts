import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import { onlySequences } from "../../repository/snapshots/segment-reader.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { endingAt, type MessageSink, readFromSequence } from "../reader/read-messages.ts";
import { liveShare, type SegmentGroup } from "./merge-levels.ts";
import { sparseShare } from "./pack-usage.ts";
import { SegmentStore, smallSegmentBytes } from "./segment-store.ts";
import type { StoreContext } from "./store-context.ts";
import type { StoredMessages } from "./store-messages.ts";

/** A run compacts at most this many bytes of a stream, so that new messages are not committed late. */
const maxBytes = 256 * 1024 * 1024;
/** The work on a group is lost if one of its messages is deleted meanwhile, so groups are small. */
const groupBytes = 2 * 1024 * 1024;

/**
 * Returns the segments for a new record. It drops those without live messages, and rewrites sparse ones: segments that
 * are mostly deleted, or whose pack is mostly unused. A prune frees the old ones once no snapshot refers to them.
 */
export async function compactSegments(context: StoreContext, stored: StoredMessages): Promise<readonly Segment[]> {
  const { live, info } = stored;
  const needed = stored.segments.filter((segment) => liveShare(segment, live) > 0);
  // Limits are about to remove the rest of the oldest pack anyway.
  const longLived = hasRetentionLimits(info.config) ? needed.filter(({ pack }) => pack !== needed[0]?.pack) : needed;
  const sparsePacks = await context.packUsage.sparsePacks(longLived);
  const isFromEarlierRun = ({ pack }: Segment): boolean => context.run.isUsable(pack);
  const isSparse = (segment: Segment): boolean =>
    isFromEarlierRun(segment) && (sparsePacks.has(segment.pack) || liveShare(segment, live) < sparseShare);
  const replacements = new Map<Segment, readonly Segment[]>();
  let bytes = 0;
  for (const { segments, liveBytes } of groupSparseSegments(needed, live, isSparse)) {
    if (bytes >= maxBytes) break;
    bytes += liveBytes;
    const written = await rewriteSegments(context, stored, segments);
    if (written === undefined) continue;
    // The new segments take the place of the group's first one, and the others are dropped.
    for (const segment of segments) replacements.set(segment, segment === segments[0] ? written : []);
  }
  return needed.flatMap((segment) => replacements.get(segment) ?? segment);
}

export const hasRetentionLimits = ({ max_age, max_msgs, max_bytes }: StreamConfig): boolean =>
  [max_age, max_msgs, max_bytes].some((limit) => Number(limit) > 0);

/** Small neighbours join a group, so that the remains of many segments merge into one. */
function groupSparseSegments(
  segments: readonly Segment[],
  live: SequenceRanges,
  isSparse: (segment: Segment) => boolean,
): readonly SegmentGroup[] {
  const groups: SegmentGroup[] = [];
  let currentGroup: SegmentGroup | undefined;
  for (const segment of segments) {
    // The last segment is still growing.
    const isSmall = segment.bytes < smallSegmentBytes && segment !== segments.at(-1);
    if (!isSmall && !isSparse(segment)) {
      currentGroup = undefined;
      continue;
    }
    if (currentGroup === undefined || currentGroup.liveBytes >= groupBytes) {
      currentGroup = { segments: [], liveBytes: 0 };
      groups.push(currentGroup);
    }
    currentGroup.segments.push(segment);
    currentGroup.liveBytes += segment.bytes * liveShare(segment, live);
  }
  return groups.filter((group) => group.segments.some(isSparse));
}

/**
 * Reads the messages from the server, because a write-only key cannot read them in the repository. Returns undefined
 * if one of them is gone by now. `observer` gets the messages too.
 */
export async function rewriteSegments(
  { session, repository, run, signal }: StoreContext,
  { info, live }: Pick<StoredMessages, "info" | "live">,
  segments: readonly Segment[],
  observer?: MessageSink,
): Promise<readonly Segment[] | undefined> {
  const first = (segments[0] as Segment).first;
  const last = (segments.at(-1) as Segment).last;
  const store = new SegmentStore(run.survivors, repository.hash, { known: [] });
  const sink = {
    messages: (batch: EntryBatch) => {
      const alive = onlySequences(batch, live);
      store.messages(alive);
      observer?.messages(alive);
    },
    room: async () => void (await Promise.all([store.room(), observer?.room()])),
  };
  await unlessTooLarge(readFromSequence(session, endingAt(info, last), first, { sink, signal }));
  const expectedCount = live.countUpTo(last) - live.countUpTo(first - 1);
  return store.taken.count === expectedCount ? await store.finish() : undefined;
}
