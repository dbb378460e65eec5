import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isAmong } from "../../jetstream/server-times.ts";

/** A fingerprint that distinguishes a stream from a recreated or restored one. Times are ms since 1970. */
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
 * Whether ordinary traffic explains the change from `before` to `now`: messages were only appended or removed. A
 * restore that brings messages back never looks like that. `newestMs` is the time of the newest backed-up message.
 * Pure.
 */
export function continues(before: StreamMark, now: StreamMark, newestMs: number): boolean {
  const added = now.lastSequence - before.lastSequence;
  if (now.created !== before.created || added < 0 || now.messages > before.messages + added) return false;
  if (now.messages === 0) return true;
  if (now.firstSequence > before.lastSequence) {
    // No message is shared, so all of them must be new. A merge can put old messages at new sequences.
    const newSinceMs = Math.max(Date.parse(now.created), before.seenAtMs ?? 0);
    return !hasMessageUpTo(now, Math.min(newestMs, newSinceMs - 1));
  }
  return now.firstSequence === before.firstSequence
    ? now.firstTimeMs === before.firstTimeMs
    : now.firstSequence > before.firstSequence;
}

/** Whether `now` is still the restored stream `before`. The replicas of a cluster differ a little in its creation time. Pure. */
export const isSameRestore = (before: StreamMark, now: StreamMark): boolean =>
  isAmong(now.created, [before.created]) && now.lastSequence >= before.lastSequence;
