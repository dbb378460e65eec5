import { SequenceRanges } from "../formats/sequence-ranges.ts";
import type { StreamRecord } from "../repository/snapshots/stream-record.ts";

/** What remains uncertain about a point in time between two backups. */
export interface BetweenRecords {
  readonly later: StreamRecord;
  /** Messages that may have come before the moment, and that no backup has. */
  readonly missed: SequenceRanges;
  /** Messages of the moment that the later backup lacks. They may have been removed before the moment. */
  readonly removed: SequenceRanges;
}

export interface MomentContent {
  /** The messages that the stream is taken to have had at the moment. */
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

/** `through`: the last sequence that the earlier backup covers. Pure. */
export function betweenRecords(
  { through }: StreamRecord,
  later: StreamRecord,
  { live, last, cut, stored, replaced }: MomentContent,
): BetweenRecords {
  // What came after a message that is too new is too new as well.
  const storedAfterMoment = stored.above(Math.max(through, last));
  const firstTooNew = cut ?? (storedAfterMoment.count > 0 ? storedAfterMoment.first : later.through + 1);
  const maybePublished = SequenceRanges.from(firstTooNew > through + 1 ? [[through + 1, firstTooNew - 1]] : []);
  return {
    later,
    missed: maybePublished.difference(stored),
    removed: live.difference(later.live).difference(replaced),
  };
}
