import { limitOf } from "../../jetstream/limit-of.ts";
import { slicesOf } from "../../repository/snapshots/segment-outline.ts";
import { countBetween, type StreamChange, strictest } from "./stream-change.ts";

/** The servers' default limit for one message. */
const messageBytes = 1024 * 1024;

/** The times of a run, by the store's clock; RFC 3339. */
export interface RunClock {
  readonly started?: string;
  readonly now: () => string;
}

/**
 * How many of the gone messages `max_age`, `max_msgs` and `max_bytes` can have removed. These limits remove the oldest
 * ones only. Where times and sizes are not known exactly, it errs upwards.
 */
export function evicted(change: StreamChange, clock: RunClock): number {
  const { gone, live } = change;
  const oldest = live.count === 0 ? gone.count : gone.countUpTo(live.first);
  if (oldest === 0) return 0;
  return Math.min(oldest, Math.max(0, overAge(change, clock), overCount(change), overBytes(change)));
}

function overAge(change: StreamChange, clock: RunClock): number {
  const { known, gone } = change;
  const cutOff = serverTime(change, clock) - strictest(change, "max_age") / 1e6;
  if (!Number.isFinite(cutOff) || Date.parse(known.state.first_ts) > cutOff) return 0;
  const young = known.segments.flatMap(slicesOf).find(({ time }) => time > cutOff);
  if (young) return gone.countUpTo(young.first - 1);
  return gone.countUpTo(Date.parse(known.state.last_ts) > cutOff ? known.state.last_seq - 1 : known.through);
}

/** The latest time that the server's clock can have shown when the messages were listed. It alone expires them. */
export function serverTime({ info, live }: StreamChange, { now, started = now() }: RunClock): number {
  const told = Date.parse(String(info.ts));
  // Servers before 2.10 do not tell their time.
  if (Number.isNaN(told)) return Date.parse(now()) + 5_000;
  const isOfThen = live.count === info.state.messages && live.last <= info.state.last_seq;
  // The servers of a cluster do not have exactly the same time.
  const marginMs = Number(info.config.num_replicas) > 1 ? 5_000 : 500;
  return told + marginMs + (isOfThen ? 0 : Date.parse(now()) - Date.parse(started));
}

function overCount(change: StreamChange): number {
  const { known, info, live, gone, added } = change;
  const most = strictest(change, "max_msgs");
  const refusesNew = [known, info].every(({ config }) => config.discard === "new");
  // Such a stream makes no room for new messages. It only follows a lower limit.
  if (refusesNew && most === limitOf(known.config.max_msgs)) return 0;
  // Messages that a merge has brought back take room too.
  const returned = live.countUpTo(known.through) - (known.live.count - gone.count);
  return known.live.count + added + returned - most;
}

/**
 * A server evicts a message only if that one and all newer ones do not fit. So this puts the gone messages back, newest
 * first, until the stream is full. The rest can have been evicted.
 */
function overBytes(change: StreamChange): number {
  const { known, info, live, gone, added, unseen, segments = [] } = change;
  const { state, config } = info;
  const most = strictest(change, "max_bytes");
  if (!Number.isFinite(most) || (added === 0 && most === limitOf(known.config.max_bytes))) return 0;
  // Source: nats-server `fileStoreMsgSize` and `memStoreMsgSize`.
  const overhead = config.storage === "memory" ? 16 : 34;
  const largest = [...known.segments, ...segments].reduce(
    (found, one) => Math.max(found, overhead + (one.largest ?? one.bytes / one.messages)),
    state.bytes / Math.max(1, state.messages),
  );
  // The state may be older than the list of messages.
  const uncounted = unseen + live.count - live.countUpTo(state.last_seq);
  let room = most - state.bytes - uncounted * largest;
  // One message that nobody saw may have been far larger than the others.
  if (unseen > 0 && room <= Math.min(messageBytes, limitOf(config.max_msg_size), state.bytes)) return gone.count;
  for (const slice of known.segments.flatMap(slicesOf).reverse()) {
    const count = countBetween(gone, slice.first, slice.last);
    const bytes = Math.min(slice.bytes, count * slice.largest) + count * overhead;
    if (count > 0 && bytes > room) {
      return gone.countUpTo(slice.last) - Math.floor(Math.max(0, room) / (slice.largest + overhead));
    }
    room -= bytes;
  }
  return 0;
}
