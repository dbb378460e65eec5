// Finds what has left a stream without being a loss: a few messages that no limit explains, and those that a lowered
// limit has removed. Backups call this with their new record, and `undo` with the live stream.
import { isBucketName } from "../../archive/read/bucket-content.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import type { LoweredLimits, Removal } from "../../repository/snapshots/finding.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { oldest } from "../../source/apply-limits.ts";
import { findUndelivered, type QueueInterval, readsEverything } from "./counter-rule.ts";
import { evicted, type RunClock } from "./evicted.ts";
import { isOfApplication } from "./former-consumers.ts";
import { findShortfalls } from "./lacks-messages.ts";
import { type CurrentStream, changeOf, type StreamChange, strictest } from "./stream-change.ts";

/** Two states of one stream, between which no restore has rebuilt it. */
export interface ComparedStates {
  readonly known: StreamRecord;
  readonly stream: CurrentStream;
  readonly clock: RunClock;
  /** The last lowering of the stream's limits. `isNew`: it lies between the two states. */
  readonly lowered?: (LoweredLimits & { readonly isNew: boolean }) | undefined;
}

/** At least `count` of the messages `among` were removed. */
export interface RemovedMessages {
  readonly count: number;
  readonly among: SequenceRanges;
  readonly lowered?: LoweredLimits | undefined;
}

/** The messages that left a stream with `limits` retention, apart from those that its old limits explain. Pure. */
export function detectRemovals(states: ComparedStates): readonly RemovedMessages[] {
  const change = changeOf(states.known, states.stream);
  if (change.gone.count === 0) return [];
  return [findUnexplained(change, states), findRemovedByLowerLimit(change, states)].filter(
    (removed): removed is RemovedMessages => removed !== undefined && removed.count > 0,
  );
}

function findUnexplained(change: StreamChange, { known, stream, clock }: ComparedStates): RemovedMessages {
  const { gone, unseen, expired = new SequenceRanges() } = change;
  const lost = Math.max(0, ...findShortfalls(known, stream, clock).map((shortfall) => shortfall.lost));
  // A key that is deleted and compacted between two backups leaves only a gap where its marker was.
  const history = Math.min(64, strictest(change, "max_msgs_per_subject"));
  const compacted = isBucketName(known.stream) ? unseen * history : 0;
  return { count: lost - compacted, among: gone.difference(oldest(gone, evicted(change, clock))).difference(expired) };
}

function findRemovedByLowerLimit(change: StreamChange, states: ComparedStates): RemovedMessages | undefined {
  if (!states.lowered) return undefined;
  const { isNew, ...lowered } = states.lowered;
  const { known, info, gone } = change;
  const withOldLimits = {
    ...change,
    known: { ...known, config: { ...known.config, ...lowered.from } },
    info: { ...info, config: { ...info.config, ...lowered.from } },
  };
  const byOldLimits = evicted(withOldLimits, states.clock);
  // Later on, nothing tells which messages the old limit per subject would have kept.
  const isPerSubject = isNew && limitOf(info.config.max_msgs_per_subject) < limitOf(lowered.from.max_msgs_per_subject);
  const byNewLimits = isPerSubject && "max_msgs_per_subject" in lowered.to ? gone.count : evicted(change, states.clock);
  const among = oldest(gone, byNewLimits).difference(oldest(gone, byOldLimits));
  return { count: among.count, among, lowered };
}

/**
 * Who still needed the removed messages. `interval.matches`: by filtered consumer, the removed messages that it reads, and
 * the present ones that it has passed. Without an entry, only its backlog at the first state can tell. Pure.
 */
export function findNeeds(
  { among }: RemovedMessages,
  consumers: readonly ConsumerInfo[],
  interval: QueueInterval,
): Pick<Removal, "unreceivedBy" | "isUnread"> {
  let unread = among;
  const unreceivedBy: string[] = [];
  for (const consumer of consumers.filter(isOfApplication)) {
    const all = among.union(interval.after.sequences);
    const wanted = readsEverything(consumer, interval) ? all : interval.matches?.get(consumer.name)?.intersection(all);
    unread = unread.difference(wanted ?? among);
    const proven = wanted && findUndelivered(consumer, wanted, interval);
    const isUnreceived = proven ? proven.count > 0 : seemsBehind(consumer, wanted ?? all, among, interval);
    if (isUnreceived) unreceivedBy.push(consumer.name);
  }
  // A consumer that is younger than the first state may have read them all.
  const hasNewReader = interval.after.consumers.some(
    ({ name, delivered }) => delivered.consumer_seq >= unread.count && consumers.every((old) => old.name !== name),
  );
  return {
    ...(unreceivedBy.length > 0 && { unreceivedBy }),
    ...(unread.count > 0 && !hasNewReader && { isUnread: true }),
  };
}

/** For counters that prove nothing: whether the consumer has had too few deliveries to have reached the removed messages. */
function seemsBehind(
  { name, delivered, num_pending }: ConsumerInfo,
  wanted: SequenceRanges,
  removed: SequenceRanges,
  { after, laterReadings }: QueueInterval,
): boolean {
  const onItsWay = wanted.above(delivered.stream_seq).upTo(wanted.intersection(removed).last).count;
  const now = (laterReadings.at(-1) ?? after).consumers.find((consumer) => consumer.name === name);
  const deliveries = Math.max(0, (now?.delivered.consumer_seq ?? 0) - delivered.consumer_seq);
  return deliveries < Math.min(num_pending, onItsWay);
}
