import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo, StreamState } from "../../jetstream/api-types.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { StoredMessages } from "./store-messages.ts";

/** Messages that the stream has, and that the backup should have had. */
export const lackingIn = (known: StreamRecord, live: SequenceRanges): SequenceRanges =>
  live.upTo(Math.min(known.exactThrough ?? known.through, known.through)).difference(known.live);

/**
 * Whether a stream's state cannot have come from that of its backup by publishing and deleting alone. `live`: its
 * messages, if the leader lists them. Pure.
 */
export function stateDisagrees(known: StreamRecord, { created, state }: StreamInfo, live?: SequenceRanges): boolean {
  const was = known.state;
  const isOtherAt = (sequence: keyof StreamState, time: "first_ts" | "last_ts"): boolean =>
    was[sequence] === state[sequence] && was.messages > 0 && state.messages > 0 && !isSameTime(was[time], state[time]);
  if (!isSameTime(known.created, created) || isOtherAt("first_seq", "first_ts") || isOtherAt("last_seq", "last_ts")) {
    return true;
  }
  if (state.messages > 0 && state.first_seq < was.first_seq) return true;
  if (live && lackingIn(known, live).count > 0) return true;
  const added = state.last_seq - was.last_seq;
  const newSubjects = was.num_subjects && state.num_subjects ? state.num_subjects - was.num_subjects : 0;
  if (state.messages - was.messages > added || newSubjects > added) return true;
  if (added === 0 && state.bytes > was.bytes) return true;
  const isNoneGone = state.messages - was.messages === added;
  return isNoneGone && (newSubjects < 0 || state.bytes < was.bytes);
}

/** Whether the stream's size contradicts the sizes of its backup and of the messages that came since. Pure. */
export function sizeDisagrees(known: StreamRecord, stored: StoredMessages): boolean {
  const { added, info, live, through } = stored;
  if (known.through !== known.state.last_seq || through !== info.state.last_seq) return false;
  if (live.count !== info.state.messages) return false;
  // After the checkpoint of an earlier run, this run has read only a part of the new messages.
  if (added.messages < live.above(known.through).count) return false;
  const most = known.state.bytes + added.bytes;
  const isNoneGone = info.state.messages === known.state.messages + added.messages;
  return isNoneGone ? info.state.bytes !== most : info.state.bytes >= most && most > 0;
}

/** An imported backup has its times in milliseconds. */
const isSameTime = (one: string, other: string): boolean => Date.parse(one) === Date.parse(other);
