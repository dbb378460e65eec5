// Plans the size-tiered compaction of a stream's segments. Each incremental backup adds a batch, which is a run of
// consecutive segments in one pack, and each batch costs a restore one request. So small adjacent batches are merged.

import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { countIn } from "../../repository/snapshots/segment-sieve.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { dayMs } from "../../time/duration.ts";

const kib = 1024;
const mib = 1024 * kib;

/** A level merges batches smaller than `batchLimit` into `targetBytes` or more. See docs/design/growth.md. */
const levels = [
  { batchLimit: 32 * mib, targetBytes: 128 * mib },
  { batchLimit: 8 * mib, targetBytes: 16 * mib },
  { batchLimit: mib, targetBytes: 2 * mib },
  { batchLimit: 128 * kib, targetBytes: 256 * kib },
] as const;
/** Merging fewer batches is not worth writing them again. */
const minBatches = 8;

/** Neighbouring segments whose live messages are written again together. */
export interface SegmentGroup {
  readonly segments: Segment[];
  liveBytes: number;
}

export const liveShare = (segment: Segment, live: SequenceRanges): number =>
  countIn(segment, live) / Math.max(1, segment.messages);

/** A segment of full size in a large pack is fast to read, also if other streams share that pack. */
const isSettled = ({ bytes, offset, length }: Segment): boolean => bytes >= mib && offset + length >= 4 * mib;

/** Chooses the segments to merge, among those that `mayMerge`. Pure. */
export function planSegmentMerges(
  segments: readonly Segment[],
  live: SequenceRanges,
  mayMerge: (segment: Segment) => boolean,
): readonly SegmentGroup[] {
  const batches = batchesOf(segments, live);
  const eligible = new Set(
    batches.filter((batch) => !batch.segments.some(isSettled) && batch.segments.every(mayMerge)),
  );
  const groups: SegmentGroup[] = [];
  for (const { batchLimit, targetBytes } of levels) {
    let members: SegmentGroup[] = [];
    let liveBytes = 0;
    for (const batch of batches) {
      if (eligible.has(batch) && batch.liveBytes < batchLimit) {
        members.push(batch);
        liveBytes += batch.liveBytes;
        if (members.length < minBatches || liveBytes < targetBytes) continue;
        groups.push({ segments: members.flatMap((member) => member.segments), liveBytes });
        for (const member of members) eligible.delete(member);
      }
      // The group is complete, or an ineligible batch has interrupted it.
      members = [];
      liveBytes = 0;
    }
  }
  return groups;
}

/**
 * An unmerged batch costs one request per restore and 17 bytes per snapshot. Below this limit, that is cheaper than
 * storing the messages twice.
 */
const maxBatches = 1_000;

/**
 * Like {@link planSegmentMerges}, but it keeps the repository small. Every older backup that retention keeps still needs the
 * segments that a merge replaces, and daily backups stay for months. So it merges what has arrived on the day of `now`
 * (in ms), and older segments only while the stream has too many batches. Pure.
 */
export function planFrugalMerges(
  segments: readonly Segment[],
  live: SequenceRanges,
  { mayMerge, now }: { readonly mayMerge: (segment: Segment) => boolean; readonly now: number },
): readonly SegmentGroup[] {
  const isOfToday = ({ firstTime }: Segment): boolean =>
    Math.floor((1_000 * firstTime) / dayMs) === Math.floor(now / dayMs);
  const ofToday = planSegmentMerges(segments, live, (segment) => isOfToday(segment) && mayMerge(segment));
  let excess = batchesOf(segments, live).length - maxBatches;
  if (ofToday.length > 0 || excess <= 0) return ofToday;
  // The newest come first, because the fewest kept backups have them.
  const lastSequence = (group: SegmentGroup): number => group.segments.at(-1)?.last ?? 0;
  const groups: SegmentGroup[] = [];
  for (const group of planSegmentMerges(segments, live, mayMerge).toSorted(
    (a, b) => lastSequence(b) - lastSequence(a),
  )) {
    if (excess <= 0) break;
    groups.push(group);
    excess -= batchesOf(group.segments, live).length - 1;
  }
  return groups;
}

/** A batch is the consecutive segments in one pack. */
function batchesOf(segments: readonly Segment[], live: SequenceRanges): readonly SegmentGroup[] {
  const batches: SegmentGroup[] = [];
  for (const segment of segments) {
    if (batches.at(-1)?.segments[0]?.pack !== segment.pack) batches.push({ segments: [], liveBytes: 0 });
    const batch = batches.at(-1) as SegmentGroup;
    batch.segments.push(segment);
    batch.liveBytes += segment.bytes * liveShare(segment, live);
  }
  return batches;
}

/** How much a run may merge, so that new messages are not committed late. */
export class MergeBudget {
  #bytes = 128 * mib;

  /** Merging keeps up with any rate of new messages, because each of them passes a level only once. */
  earn(newBytes: number): void {
    this.#bytes += levels.length * newBytes;
  }

  /** Returns false if nothing is left. */
  spend(bytes: number): boolean {
    if (this.#bytes <= 0) return false;
    this.#bytes -= bytes;
    return true;
  }
}
