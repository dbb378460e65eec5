import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import { subjectsOf } from "../../jetstream/consumer-filters.ts";
import { limitNames, limitOf } from "../../jetstream/limit-of.ts";

export type ConsumerCounters = Pick<ConsumerInfo, "name" | "created" | "delivered" | "num_pending"> & {
  readonly config: Readonly<Record<string, unknown>>;
};

/** A stream at one point in time. */
export interface QueueState {
  readonly config: StreamConfig;
  readonly sequences: SequenceRanges;
  readonly lastSequence: number;
  readonly bytes: number;
  /** No message of this state, and no later one, is older. Milliseconds by the server's clock, like `timeMs`. */
  readonly oldestMs: number;
  readonly timeMs: number;
  /** They may have been read long before the messages. */
  readonly consumers: readonly ConsumerCounters[];
  /** Of a first state that allows per-message TTLs: its messages that may have expired by the second. */
  readonly expired?: SequenceRanges | undefined;
}

export interface ConsumerReading {
  readonly consumers: readonly ConsumerCounters[];
  /** Set only if the consumers were certainly read after the messages of the second state. */
  readonly isAfterMessages: boolean;
}

/** Two states of the same stream, with no restore between them. */
export interface QueueInterval {
  readonly before: QueueState;
  readonly after: QueueState;
  /** Readings that follow `after.consumers`, oldest first. */
  readonly laterReadings: readonly ConsumerReading[];
  /** By consumer with a filter: the removed messages of `before` that match it. Without an entry it proves nothing. */
  readonly matches?: ReadonlyMap<string, SequenceRanges> | undefined;
  /** The server's `max_payload`. */
  readonly maxPayload: number;
}

/**
 * Why the counters prove nothing. `delivered`: the messages may all have been delivered, which does not mean that they
 * were acknowledged. `no-consumers`: no consumer is known that could have taken them, but a short-lived one, a mirror
 * or a source leaves no trace.
 */
export type UnprovenReason = "delivered" | "limits" | "consumers-changed" | "no-consumers" | "restored";

export type CounterResult =
  /** The second state has every message of the first. */
  | { readonly kind: "intact" }
  /** At least `count` messages were removed after the first state without ever being delivered to `consumers`. */
  | { readonly kind: "undelivered"; readonly count: number; readonly consumers: readonly string[] }
  | { readonly kind: "unproven"; readonly reason: UnprovenReason };

/**
 * Decides whether a queue has lost messages that no worker has seen. Pure.
 *
 * A consumer delivers messages in order, and counts every delivery. So if its position has passed 100 of its messages
 * while its count rose by 30, at least 70 were removed before it reached them. Redeliveries only weaken that bound, and
 * so does an early first reading. No other consumer can have removed those messages: an interest stream keeps them for
 * this one, and the filters of a work queue do not overlap.
 *
 * The rule never proves that a job was finished, because purging a delivered message looks like its acknowledgement.
 */
export function applyCounterRule(interval: QueueInterval): CounterResult {
  const { before, after } = interval;
  if (before.sequences.difference(after.sequences).count === 0) return { kind: "intact" };
  const maxEvicted = countPossibleEvictions(interval) + countPossibleExpiries(interval);
  const counts = before.consumers.map((consumer) => countUndelivered(consumer, interval));
  const bounds = counts.filter((count) => count !== undefined);
  const undelivered = Math.max(0, ...bounds);
  const names = before.consumers.filter((_, index) => (counts[index] ?? 0) > maxEvicted).map(({ name }) => name);
  if (undelivered > maxEvicted) return { kind: "undelivered", count: undelivered - maxEvicted, consumers: names };
  if (undelivered > 0) return { kind: "unproven", reason: "limits" };
  if (bounds.length < before.consumers.length) return { kind: "unproven", reason: "consumers-changed" };
  if (before.consumers.length > 0) return { kind: "unproven", reason: "delivered" };
  const removed = knownSequences(interval).difference(after.sequences).count;
  const { consumers } = interval.laterReadings.find(({ isAfterMessages }) => isAfterMessages) ?? after;
  const deliveries = consumers.reduce((sum, { delivered }) => sum + delivered.consumer_seq, 0);
  if (removed <= deliveries) return { kind: "unproven", reason: "delivered" };
  return { kind: "unproven", reason: removed > deliveries + maxEvicted ? "no-consumers" : "limits" };
}

/** A lower bound. Undefined if the consumer's counters cannot be compared. */
function countUndelivered(first: ConsumerCounters, interval: QueueInterval): number | undefined {
  const wanted = readsEverything(first, interval) ? knownSequences(interval) : interval.matches?.get(first.name);
  return findUndelivered(first, wanted ?? new SequenceRanges(), interval)?.count;
}

/**
 * At least `count` of the messages `among` were removed before the consumer received them. `wanted`: any messages that
 * match its filter. Undefined if its counters cannot be compared. Pure.
 */
export function findUndelivered(
  first: ConsumerCounters,
  wanted: SequenceRanges,
  { before, after, laterReadings }: QueueInterval,
): { readonly count: number; readonly among: SequenceRanges } | undefined {
  const waiting = wanted.above(first.delivered.stream_seq);
  const removed = waiting.difference(after.sequences);
  const bounds: { readonly count: number; readonly among: SequenceRanges }[] = [];
  let previous = first;
  for (const reading of [{ consumers: after.consumers, isAfterMessages: false }, ...laterReadings]) {
    const current = reading.consumers.find(({ name }) => name === first.name);
    if (!current || !continuesCounting(previous, current, before.config)) break;
    const position = current.delivered.stream_seq;
    const deliveries = current.delivered.consumer_seq - first.delivered.consumer_seq;
    // Messages that the second state still has account for deliveries too. By a later reading, they may have been
    // purged in the next interval instead.
    const passed = (bounds.length === 0 ? waiting : removed).countUpTo(position);
    const skipped = Math.max(0, Math.min(passed - deliveries, removed.countUpTo(position)));
    // An earlier reading lacks the latest deliveries, so it says nothing about messages beyond its position.
    const neverReached = reading.isAfterMessages ? removed.count - removed.countUpTo(position) : 0;
    bounds.push({ count: skipped + neverReached, among: skipped > 0 ? removed : removed.above(position) });
    previous = current;
  }
  return bounds.sort((a, b) => b.count - a.count)[0];
}

/** False if the consumer was created again, reset or given another filter, or if it can skip messages or lose its count. */
function continuesCounting(earlier: ConsumerCounters, later: ConsumerCounters, stream: StreamConfig): boolean {
  const { deliver_policy: policy, mem_storage: isInMemory } = earlier.config;
  if (policy === "last_per_subject" || (isInMemory === true && stream.storage !== "memory")) return false;
  return (
    wasNotRecreated(earlier, later) &&
    String(subjectsOf(earlier.config)) === String(subjectsOf(later.config)) &&
    earlier.delivered.consumer_seq <= later.delivered.consumer_seq &&
    earlier.delivered.stream_seq <= later.delivered.stream_seq
  );
}

/**
 * Up to 2.12, a restart or an update moves the creation time forward. A consumer that has delivered a message after
 * that time was not recreated then.
 */
function wasNotRecreated({ created, delivered }: ConsumerCounters, later: ConsumerCounters): boolean {
  const [earlierMs, laterMs] = [Date.parse(created), Date.parse(later.created)];
  return earlierMs === laterMs || (earlierMs < laterMs && laterMs < Date.parse(delivered.last_active ?? ""));
}

/** Whether every message of the stream matches the consumer's filters. Pure. */
export function readsEverything(
  consumer: ConsumerCounters,
  { before, after }: Pick<QueueInterval, "before" | "after">,
): boolean {
  const filters = subjectsOf(consumer.config);
  const isCovered = ({ subjects = [], sources, mirror, subject_transform }: StreamConfig): boolean =>
    !sources?.length && !mirror && !subject_transform && subjects.every((subject) => filters.includes(subject));
  return filters.includes(">") || (isCovered(before.config) && isCovered(after.config));
}

/** The messages of the first state, and those that arrived until the second. A mirror skips sequences. */
function knownSequences({ before, after }: QueueInterval): SequenceRanges {
  if (before.config.mirror || after.lastSequence <= before.lastSequence) return before.sequences;
  return before.sequences.union(SequenceRanges.from([[before.lastSequence + 1, after.lastSequence]]));
}

/** The clocks of a cluster's servers differ, and listing the messages takes time. */
const clockMarginMs = 5_000;
/** A generous bound for the subject and the record header of a stored message. */
const maxOverheadBytes = 4_096;

/** An upper bound on the messages that their own TTLs can have removed. Any message that no state has may have had one. */
function countPossibleExpiries({ before, after }: QueueInterval): number {
  if (!before.config.allow_msg_ttl && !after.config.allow_msg_ttl) return 0;
  const unseen = after.lastSequence - before.lastSequence - after.sequences.above(before.lastSequence).count;
  return (before.expired?.count ?? Number.POSITIVE_INFINITY) + Math.max(0, unseen);
}

/** An upper bound on the messages that the stream's own settings can have removed. */
function countPossibleEvictions({ before, after, maxPayload }: QueueInterval): number {
  const unbounded = Number.POSITIVE_INFINITY;
  const config = before.config;
  const laterConfig = after.config;
  const isEverSet = (name: string): boolean => Boolean(config[name] || laterConfig[name]);
  const wasLowered = limitNames.some((name) => limitOf(laterConfig[name]) < limitOf(config[name]));
  if (wasLowered || config.retention !== laterConfig.retention) return unbounded;
  if (isEverSet("allow_msg_schedules")) return unbounded;
  const maxAgeMs = limitOf(config.max_age) / 1e6;
  const isTooYoungToExpire = maxAgeMs === unbounded || after.timeMs + clockMarginMs - before.oldestMs < maxAgeMs;
  if (!isTooYoungToExpire) return unbounded;

  // The remaining limits act only when a message arrives.
  const arrived = after.lastSequence - before.lastSequence;
  if (arrived <= 0) return 0;
  if (isEverSet("allow_rollup_hdrs")) return unbounded;
  const discardsOld = config.discard !== "new" || laterConfig.discard !== "new";
  const unseen = arrived - after.sequences.above(before.lastSequence).count;
  const peakBytes = before.bytes + after.bytes + unseen * (maxPayload + maxOverheadBytes);
  if (discardsOld && peakBytes > limitOf(config.max_bytes)) return unbounded;
  if (limitOf(config.max_msgs_per_subject) < before.sequences.count + arrived) return arrived;
  return discardsOld ? Math.max(0, before.sequences.count + arrived - limitOf(config.max_msgs)) : 0;
}
