import { blockBytes, maxFill } from "../formats/archive/v1-writer.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import type { Segment } from "../repository/snapshots/stream-record.ts";

export interface PlannedBlock {
  readonly number: number;
  readonly segments: { readonly segment: Segment; readonly live: SequenceRanges }[];
  /** Its records are no larger. */
  bytes: number;
}

/** No planned block is larger. Only a block of one segment is larger than usual. */
export const mostBlockBytes = 3 * blockBytes;
/** A record is at most so much larger than its entry, and a missing sequence takes as much. */
const recordBytes = 30;

/**
 * Groups the first segments of a stream into blocks of a v1 archive. It stops before a segment whose gaps or size need
 * several blocks. It always leaves the last segment, whose block also has the end of the stream. Pure.
 */
export function planBlocks(segments: readonly Segment[], all: SequenceRanges): readonly PlannedBlock[] {
  const blocks: PlannedBlock[] = [];
  let last = 0;
  for (const segment of segments) {
    const live = within(all, segment);
    if (live.count === 0) continue;
    const span = live.last - live.first + 1;
    const bytes = segment.bytes + recordBytes * span;
    if (live.last === all.last || span - live.count > Math.max(maxFill, live.count) || bytes > mostBlockBytes) break;
    const [open, gap] = [blocks.at(-1), live.first - last - 1];
    if (open && gap <= maxFill && open.bytes + recordBytes * gap + bytes <= blockBytes) {
      open.segments.push({ segment, live });
      open.bytes += recordBytes * gap + bytes;
    } else blocks.push({ number: blocks.length + 1, segments: [{ segment, live }], bytes });
    last = live.last;
  }
  return blocks;
}

function within(all: SequenceRanges, { first, last }: Segment): SequenceRanges {
  const own = new SequenceRanges();
  for (const run = all.cursor(first); run.next() && run.first <= last; )
    if (run.last >= first) own.appendRun(Math.max(first, run.first), Math.min(last, run.last));
  return own;
}
