import { SequenceRanges } from "../formats/sequence-ranges.ts";
import type { StreamRecord } from "../repository/stream-record.ts";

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
}

/** Pure. */
export function betweenRecords(
  { through }: StreamRecord,
  later: StreamRecord,
  { live, last, cut }: MomentContent,
): BetweenRecords {
  // What came after a message that is too new is too new as well.
  const tooNew = cut ?? (later.live.above(Math.max(through, last)).first || later.through + 1);
  const came = SequenceRanges.from(tooNew > through + 1 ? [[through + 1, tooNew - 1]] : []);
  return { later, missed: came.difference(later.live), removed: live.upTo(through).difference(later.live) };
}
