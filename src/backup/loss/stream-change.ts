import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";

/** A stream now. A dry run has no segments, because it reads no messages. */
export interface CurrentStream extends Partial<Pick<StreamRecord, "segments" | "exactThrough">> {
  readonly info: StreamInfo;
  readonly live: SequenceRanges;
  /** Of a key-value bucket, if they were counted. */
  readonly markers?: Markers | undefined;
  /** From `readExpired`. Without it, a stream that allows per-message TTLs explains any removal. */
  readonly expired?: SequenceRanges | undefined;
}

/** How many subjects end with the marker of a deletion, and how many of those came after the last backup. */
export interface Markers {
  readonly all: number;
  readonly fresh: number;
}

/** What has happened to a stream since its last backup. */
export interface StreamChange extends CurrentStream {
  readonly known: StreamRecord;
  /** Messages of the last backup that the stream no longer has. */
  readonly gone: SequenceRanges;
  /** How many messages came since, and how many of those left before any backup saw them. */
  readonly added: number;
  readonly unseen: number;
}

export function changeOf(known: StreamRecord, current: CurrentStream): StreamChange {
  const { info, live } = current;
  const added = Math.max(info.state.last_seq, live.last, known.through) - known.through;
  const unseen = added - (live.count - live.countUpTo(known.through));
  return { ...current, known, gone: known.live.difference(live), added, unseen };
}

/** The lower of a limit's old and new value, because either may have removed messages. */
export const strictest = (
  { known, info }: StreamChange,
  limit: "max_age" | "max_bytes" | "max_msgs" | "max_msgs_per_subject",
): number => Math.min(limitOf(known.config[limit]), limitOf(info.config[limit]));

export const countBetween = (sequences: SequenceRanges, first: number, last: number): number =>
  sequences.countUpTo(last) - sequences.countUpTo(first - 1);

/** At most how many of the messages after a sequence mark a deletion by a client. Pure. */
export const deletionsAfter = (segments: readonly Segment[], live: SequenceRanges, sequence: number): number =>
  segments.reduce((sum, { first, last, largest, deletions = 0 }) => {
    const fresh = last > sequence ? countBetween(live, Math.max(first, sequence + 1), last) : 0;
    // A segment without an outline does not say.
    return sum + (largest === undefined ? fresh : Math.min(fresh, deletions));
  }, 0);

/** At most how many subjects of a bucket's backup end with the marker of a deletion. Pure. */
export const markersOf = ({ keyLevel, segments, live }: StreamRecord): number =>
  (keyLevel?.markers ?? 0) + deletionsAfter(segments, live, keyLevel?.through ?? 0);
