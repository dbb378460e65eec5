import { SequenceRanges } from "../formats/sequence-ranges.ts";
import type { StreamRecord } from "../repository/snapshots/stream-record.ts";

/** What the backups before and after a moment leave open. */
export interface BetweenRecords {
  readonly later: StreamRecord;
  /** Messages that may have come before the moment, and that no backup has. */
  readonly missed: SequenceRanges;
  /** Messages of the moment that the later backup lacks. They may have been removed before the moment. */
  readonly removed: SequenceRanges;
}

export interface MomentContent {
  readonly live: SequenceRanges;
  /** The last message that is old enough. */
  readonly last: number;
  /** Where the atomic batch begins that was being stored at the moment. */
  readonly cut: number | undefined;
  /** The messages after the earlier backup that the later one can give. */
  readonly stored: SequenceRanges;
  /** Messages that were certainly there, because later ones replaced them. */
  readonly replaced: SequenceRanges;
}

/** Pure. */
export function betweenRecords(
  { through }: StreamRecord,
  later: StreamRecord,
  { live, last, cut, stored, replaced }: MomentContent,
): BetweenRecords {
  // What came after a message that is too new is too new as well.
  const tooNew = cut ?? (stored.above(Math.max(through, last)).first || later.through + 1);
  const came = SequenceRanges.from(tooNew > through + 1 ? [[through + 1, tooNew - 1]] : []);
  return { later, missed: came.difference(stored), removed: live.difference(later.live).difference(replaced) };
}
