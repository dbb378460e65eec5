// Plausibility checks on a stream's counters. If one fails, the last backup is compared with the server in full.

import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { StoredMessages } from "./store-messages.ts";

/** Messages that the stream has, and that the backup should have had. */
export const lackingIn = (lastRecord: StreamRecord, live: SequenceRanges): SequenceRanges =>
  live.upTo(Math.min(lastRecord.exactThrough ?? lastRecord.through, lastRecord.through)).difference(lastRecord.live);

/**
 * Whether a stream's state cannot have come from that of its backup by publishing and deleting alone. `live`: its
 * messages, if the leader lists them. Pure.
 */
export function stateDisagrees(
  lastRecord: StreamRecord,
  { created, state }: StreamInfo,
  live?: SequenceRanges,
): boolean {
  const previous = lastRecord.state;
  if (!isSameTime(lastRecord.created, created)) return true;
  if (previous.messages > 0 && state.messages > 0) {
    const isFirstReplaced = previous.first_seq === state.first_seq && !isSameTime(previous.first_ts, state.first_ts);
    const isLastReplaced = previous.last_seq === state.last_seq && !isSameTime(previous.last_ts, state.last_ts);
    if (isFirstReplaced || isLastReplaced) return true;
  }

  // Deleted messages never return.
  if (state.messages > 0 && state.first_seq < previous.first_seq) return true;
  if (live && lackingIn(lastRecord, live).count > 0) return true;

  // Only publishes increase the counters.
  const published = state.last_seq - previous.last_seq;
  const messageGrowth = state.messages - previous.messages;
  const subjectGrowth = previous.num_subjects && state.num_subjects ? state.num_subjects - previous.num_subjects : 0;
  if (messageGrowth > published || subjectGrowth > published) return true;
  if (published === 0 && state.bytes > previous.bytes) return true;

  // Only deletions decrease them.
  const isNoneGone = messageGrowth === published;
  return isNoneGone && (subjectGrowth < 0 || state.bytes < previous.bytes);
}

/** Whether the stream's size contradicts the sizes of its backup and of the messages that came since. Pure. */
export function sizeDisagrees(lastRecord: StreamRecord, stored: StoredMessages): boolean {
  const { added, info, live, through } = stored;
  // The sizes are comparable only if both backups hold exactly the messages that the server counted.
  if (lastRecord.through !== lastRecord.state.last_seq || through !== info.state.last_seq) return false;
  if (live.count !== info.state.messages) return false;
  // After the checkpoint of an earlier run, this run has read only a part of the new messages.
  if (added.messages < live.above(lastRecord.through).count) return false;
  const expectedBytes = lastRecord.state.bytes + added.bytes;
  const isNoneGone = info.state.messages === lastRecord.state.messages + added.messages;
  if (isNoneGone) return info.state.bytes !== expectedBytes;
  // Messages were deleted, so the stream must be smaller than that sum.
  return info.state.bytes >= expectedBytes && expectedBytes > 0;
}

/** An imported backup has its times in milliseconds. */
const isSameTime = (a: string, b: string): boolean => Date.parse(a) === Date.parse(b);
