import { SequenceRanges } from "../formats/sequence-ranges.ts";
import type { Segment } from "../repository/snapshots/stream-record.ts";

/** Reads a segment, and returns the sequences of its messages after the time. */
type ReadLater = (segment: Segment) => Promise<SequenceRanges>;

/**
 * The sequences in some segments that were stored after a time. Times ascend, so only the segments around that time are
 * read, and none that ends by `knownEarlier`. Throws what `readLater` throws.
 */
export async function sequencesAfter(
  segments: readonly Segment[],
  { timeNs, knownEarlier }: { readonly timeNs: bigint; readonly knownEarlier: number },
  readLater: ReadLater,
): Promise<SequenceRanges> {
  const second = Number(timeNs / 1_000_000_000n);
  const firstLater = await findFirstLaterSegment(segments, second, knownEarlier, readLater);
  let later = new SequenceRanges();
  for (const [index, segment] of [...segments.entries()].reverse()) {
    if (index >= firstLater || segment.firstTime > second) {
      later = later.union(SequenceRanges.from([[segment.first, segment.last]]));
      continue;
    }
    if (segment.last <= knownEarlier) break;
    const inSegment = await readLater(segment);
    later = later.union(inSegment);
    if (inSegment.count === 0 || inSegment.first > segment.first) break;
  }
  return later;
}

/**
 * A segment's start is stored in whole seconds, and an upload fills many segments in one. This bisects those of that
 * second for the index of the first that begins after the time. It begins with the earliest, which settles a whole second.
 */
async function findFirstLaterSegment(
  segments: readonly Segment[],
  second: number,
  knownEarlier: number,
  readLater: ReadLater,
): Promise<number> {
  const isInSecond = ({ firstTime, last }: Segment): boolean => firstTime === second && last > knownEarlier;
  let low = segments.findIndex(isInSecond);
  const end = segments.findLastIndex(isInSecond) + 1;
  if (end - low <= 2 || !segments.slice(low).every(({ firstTime }) => firstTime >= second)) return segments.length;
  let high = end;
  for (let middle = low; low < high; middle = (low + high) >>> 1) {
    const segment = segments[middle] as Segment;
    if ((await readLater(segment)).has(segment.first)) high = middle;
    else low = middle + 1;
  }
  return high;
}
