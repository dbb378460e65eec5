import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import type { StreamStart, Tail } from "./stream-start.ts";

/** A stream at one moment. */
interface Measured {
  readonly live: SequenceRanges;
  /** The size of all its messages, as a server counts it. */
  readonly bytes: number;
  readonly segments: readonly Segment[];
}

/** Divides a stream at its start. Old and new messages may differ in size, so the segments are weighed. Pure. */
export function measureTail(start: StreamStart, { live, bytes, segments }: Measured): Tail {
  const weightFrom = (from: number): number =>
    segments.reduce((sum, { first, last, messages, bytes: size }) => {
      const count = Math.max(0, live.countUpTo(last) - live.countUpTo(Math.max(first, from) - 1));
      return sum + (size * count) / Math.max(1, messages);
    }, 0);
  const left = live.countUpTo(start.firstSequence - 1);
  const restored = left === 0 ? bytes : Math.round((bytes * weightFrom(start.firstSequence)) / weightFrom(1)) || 0;
  return {
    ...start,
    restored: { messages: live.count - left, bytes: restored },
    history: { messages: left, bytes: bytes - restored },
  };
}
