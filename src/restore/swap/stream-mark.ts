import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isAmong } from "../../jetstream/server-times.ts";

/** What tells a stream from another one of its name, and from a restore of it. Times are ms since 1970. */
export interface StreamMark {
  /** RFC 3339. A restored stream may have the same one. */
  readonly created: string;
  readonly messages: number;
  readonly firstSequence: number;
  readonly firstTimeMs: number;
  readonly lastSequence: number;
  /** Its messages have the times that they had in its origin. */
  readonly isMirror: boolean;
  /** By the server's clock. A 2.9 server does not say. */
  readonly seenAtMs?: number;
}

export const toStreamMark = ({ created, state, config, ts }: StreamInfo): StreamMark => ({
  created,
  messages: state.messages,
  firstSequence: state.first_seq,
  firstTimeMs: Date.parse(state.first_ts),
  lastSequence: state.last_seq,
  isMirror: Boolean(config.mirror),
  ...(ts && { seenAtMs: Date.parse(ts) }),
});

/** Whether the stream has a message from before a time. A stream that somebody has just created has none. Pure. */
export const hasMessageUpTo = ({ messages, firstTimeMs, isMirror }: StreamMark, timeMs: number): boolean =>
  messages > 0 && !isMirror && firstTimeMs <= timeMs;

/**
 * Whether `now` is the stream `then`, which has only got new messages and lost old ones since. A restore that brings
 * messages back cannot look like that. `newestMs`: the time of the newest message that could come back. Pure.
 */
export function continues(then: StreamMark, now: StreamMark, newestMs: number): boolean {
  const added = now.lastSequence - then.lastSequence;
  if (now.created !== then.created || added < 0 || now.messages > then.messages + added) return false;
  if (now.messages === 0) return true;
  if (now.firstSequence > then.lastSequence) {
    const newSinceMs = Math.max(Date.parse(now.created), then.seenAtMs ?? 0);
    return !hasMessageUpTo(now, Math.min(newestMs, newSinceMs - 1));
  }
  return now.firstSequence === then.firstSequence
    ? now.firstTimeMs === then.firstTimeMs
    : now.firstSequence > then.firstSequence;
}

/** Whether `now` is still the restored stream `then`. The replicas of a cluster differ a little in its creation time. Pure. */
export const isSameRestore = (then: StreamMark, now: StreamMark): boolean =>
  isAmong(now.created, [then.created]) && now.lastSequence >= then.lastSequence;
