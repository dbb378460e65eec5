import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { movedFrom } from "./follow-renumbering.ts";
import { firstFrom, type History, type Stamp } from "./history.ts";
import { applyMerge, emptyMerge } from "./merge-histories.ts";
import { type EarlierRenumbering, isMoved } from "./renumbering.ts";
import { Shifts, shifted } from "./shifts.ts";

/**
 * Gives a mirror's history the sequences that its origin has had since it was merged without the mirror. Returns the
 * same object if they agree already. `renumberings`: oldest first. Throws what the sources throw.
 *
 * Example: both were recreated and got 21 messages, which the origin's merge has moved to 31 to 51, behind 30 restored
 * ones. The mirror still has them as 1 to 21: they are "stale". Once it reconnects, it adds 22 to 51, and has them twice.
 */
export async function followEarlierMerges(
  mirror: History,
  renumberings: readonly EarlierRenumbering[],
  openOrigin: () => Promise<History | undefined>,
): Promise<History> {
  let history = mirror;
  for (const [index, renumbering] of renumberings.entries()) {
    const { by } = renumbering;
    const stale = await findStale(history, renumbering);
    const sample = await firstFrom({ ...history, sequences: stale }, stale.last);
    if (!sample || sample.sequence + by > renumbering.streamLastSequence) continue;
    // Times can mislead, as after a merge of two sites. No stream may have another message at the new sequence.
    const sequenceInOrigin = renumberings
      .slice(index + 1)
      .reduce(
        (sequence, later) => sequence + (isMoved(later, sequence, sample.time) ? later.by : 0),
        sample.sequence + by,
      );
    if (await hasOtherMessage(history, sample.sequence + by, sample)) continue;
    if (await hasOtherMessage(await openOrigin(), sequenceInOrigin, sample)) continue;
    const hasCopiedSince = history.lastSequence > stale.last;
    history = hasCopiedSince ? withStaleMoved(history, stale, by) : movedFrom(history, stale.first, by);
  }
  return history;
}

/** Stale messages are one run, at the start or the end of the renumbered range. So an intact mirror costs two reads. */
async function findStale(history: History, renumbering: EarlierRenumbering): Promise<SequenceRanges> {
  const sequences = history.sequences.above(renumbering.first - 1).upTo(renumbering.last);
  const isStaleFrom = async (sequence: number): Promise<boolean> => {
    const stamp = await firstFrom({ ...history, sequences }, sequence);
    return stamp !== undefined && stamp.time <= renumbering.until && isMoved(renumbering, stamp.sequence, stamp.time);
  };
  const startsStale = await isStaleFrom(sequences.first);
  const endsStale = await isStaleFrom(sequences.last);
  if (startsStale === endsStale) return startsStale ? sequences : new SequenceRanges();
  let low = sequences.first;
  let high = sequences.last;
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if ((await isStaleFrom(middle)) === startsStale) low = middle;
    else high = middle;
  }
  return startsStale ? sequences.upTo(low) : sequences.above(low);
}

async function hasOtherMessage(history: History | undefined, sequence: number, expected: Stamp): Promise<boolean> {
  const stamp = history && (await firstFrom(history, sequence));
  return stamp?.sequence === sequence && stamp.content !== expected.content;
}

/**
 * Drops the stale messages that the mirror has copied again, and moves the others. Consumers go back to those, because
 * a position beyond the stale run does not show which of them were acknowledged.
 */
function withStaleMoved(history: History, stale: SequenceRanges, by: number): History {
  const staying = { ...history, sequences: history.sequences.difference(stale) };
  const returning = shifted(stale, by).difference(staying.sequences);
  const unchanged = emptyMerge({ ...history, sequences: stale, consumers: [] });
  const merge = {
    ...unchanged,
    alignment: { ...unchanged.alignment, older: new Shifts().with(0, by) },
    returning,
    unacknowledged: new Map(history.consumers.map(({ name }) => [name, returning])),
    continuesAfter: returning.last,
    keepOrder: true,
  };
  return applyMerge(merge, staying);
}
