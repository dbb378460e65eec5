// Finds what has left a stream without being a loss: a few messages that no limit explains, and those that a lowered
// limit has removed. Backups call this with their new record, and `undo` with the live stream.
import { isBucketName } from "../../archive/read/bucket-content.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { limitNames, limitOf, removesAcknowledged } from "../../jetstream/limit-of.ts";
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

/**
 * The messages that arrived after the first state and are gone again, although nothing in the stream's settings explains
 * that. In a queue, that includes the finished jobs. Pure.
 */
export function findUnseen({ known, stream }: Pick<ComparedStates, "known" | "stream">): SequenceRanges {
  const change = changeOf(known, stream);
  const { info, live } = change;
  const { last_seq: lastSequence, messages } = info.state;
  // A mirror skips sequences, and the others can remove any message.
  const mayLeaveGaps = [known, info].some(
    ({ config }) => config.mirror || config.allow_rollup_hdrs || config.allow_msg_ttl || config.allow_msg_schedules,
  );
  const isExact = live.countUpTo(lastSequence) === messages && lastSequence > known.through;
  if (mayLeaveGaps || !isExact || Number.isFinite(strictest(change, "max_msgs_per_subject")))
    return new SequenceRanges();
  const unseen = SequenceRanges.from([[known.through + 1, lastSequence]]).difference(live);
  // The other limits remove only the oldest messages.
  const hasLimits = limitNames.some((name) => Number.isFinite(strictest(change, name)));
  return hasLimits ? unseen.above(live.count > 0 ? live.first : lastSequence) : unseen;
}

/**
 * How many of the `unseen` messages consumers have missed. Nothing has their subjects, so only a consumer without a filter
 * can tell. Pure.
 */
export function countUnsaved(
  unseen: SequenceRanges,
  consumers: readonly ConsumerInfo[],
  interval: QueueInterval,
): Pick<Removal, "count" | "unreceivedBy" | "isUnread"> {
  const { before, after } = interval;
  const hasNoConsumer = before.consumers.length + after.consumers.length === 0;
  if (hasNoConsumer) return { count: removesAcknowledged(after.config) ? 0 : unseen.count, isUnread: true };
  const missed = consumers.flatMap((consumer) => {
    // A consumer passes the messages before its start.
    const mayPass = Boolean(consumer.config.opt_start_time) && consumer.delivered.consumer_seq === 0;
    if (!isOfApplication(consumer) || !readsEverything(consumer, interval) || mayPass) return [];
    const count = findUndelivered(consumer, unseen.union(after.sequences), interval)?.count ?? 0;
    return count > 0 ? { name: consumer.name, count } : [];
  });
  return { count: Math.max(0, ...missed.map(({ count }) => count)), unreceivedBy: missed.map(({ name }) => name) };
}
