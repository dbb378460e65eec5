import type { Segment } from "../../repository/snapshots/stream-record.ts";
import type { PlannedStream } from "./planned-stream.ts";

export interface StreamSize {
  readonly messages: number;
  /** As the server counts them. For a part of a stream, an upper bound. */
  readonly bytes: number;
}

/** The most that a server adds to the subject, headers and payload of a message. */
const recordHeadBytes = 34;
/** The least that a segment adds to them. */
const entryHeadBytes = 13;

/** The size of what a drill restores of a stream, from its record alone. Pure. */
export function restoredSize({ state: { until }, record, added = [], firstSequence = 0 }: PlannedStream): StreamSize {
  const { live, state, segments } = record;
  const isRestored = ({ last, firstTime }: Segment): boolean =>
    last >= firstSequence && (until === undefined || firstTime * 1_000 <= until.getTime());
  const later = added.filter(isRestored).map((segment) => sizeIn(segment, segment.messages));
  if (firstSequence === 0 && !until) return sum([{ messages: live.count, bytes: state.bytes }, ...later]);
  const part = sum(
    segments.filter(isRestored).map((segment) => {
      return sizeIn(segment, live.countUpTo(segment.last) - live.countUpTo(Math.max(segment.first, firstSequence) - 1));
    }),
  );
  return sum([{ ...part, bytes: Math.min(part.bytes, state.bytes) }, ...later]);
}

/** A segment does not say which of its messages are large, so those that count may be the largest ones. */
function sizeIn({ bytes, messages: stored, largest = bytes }: Segment, messages: number): StreamSize {
  const content = Math.min(bytes - stored * entryHeadBytes, messages * largest);
  return { messages, bytes: content + messages * recordHeadBytes };
}

const sum = (sizes: readonly StreamSize[]): StreamSize => ({
  messages: sizes.reduce((all, { messages }) => all + messages, 0),
  bytes: sizes.reduce((all, { bytes }) => all + bytes, 0),
});
