/**
 * Detects that a server has lost a consumer's state. The meta group keeps the consumer's settings and creation time, so
 * the consumer still exists, but starts again by its deliver policy. Only its counters show that.
 */
import type { ConsumerConfig, StreamConfig } from "../../jetstream/api-types.ts";
import { filtersOf } from "../../jetstream/consumer-filters.ts";

/** A consumer's counters at one point in time. The cluster ledger stores this. */
export interface ConsumerProgress {
  /** RFC 3339. */
  readonly created: string;
  /** It has acknowledged all its messages up to this stream sequence. */
  readonly position: number;
  /** The last stream sequence that it has passed. */
  readonly delivered: number;
  /** The number of deliveries, including redeliveries. */
  readonly deliveries: number;
  /** The number of deliveries up to its ack floor. */
  readonly ackedDeliveries: number;
  /** Its deliver policy starts at the end of the stream, so it skips its backlog when it loses its state. */
  readonly startsAtEnd: boolean;
  /** It receives every message, so each message that it passes counts as a delivery. */
  readonly receivesAll: boolean;
  /** It has `mem_storage`. */
  readonly isInMemory: boolean;
}

/** `skipped`: it may have passed messages without delivering them. `went-back`: it delivers finished messages again. */
export type PositionLoss = "skipped" | "went-back";

/** Whether a durable consumer can lose its position while its stream keeps all messages. Pure. */
export function canLosePosition(consumer: ConsumerConfig, stream: Pick<StreamConfig, "num_replicas">): boolean {
  if (!consumer.durable_name || consumer.sourcing) return false;
  const replicas = Number(consumer.num_replicas ?? 0);
  const hasFewerReplicas = replicas > 0 && replicas < (stream.num_replicas ?? 1);
  return hasFewerReplicas || consumer.mem_storage === true;
}

/** What a consumer's settings say about its counters. Pure. */
export function deliveryTraits(
  consumer: ConsumerConfig,
  stream: StreamConfig,
): Pick<ConsumerProgress, "startsAtEnd" | "receivesAll" | "isInMemory"> {
  const policy = String(consumer.deliver_policy ?? "all");
  return {
    startsAtEnd: ["new", "last", "last_per_subject"].includes(policy),
    receivesAll: policy !== "last_per_subject" && matchesAllSubjects(filtersOf(consumer), stream),
    isInMemory: consumer.mem_storage === true,
  };
}

function matchesAllSubjects(filters: readonly string[], stream: StreamConfig): boolean {
  if (filters.length === 0 || filters.includes(">")) return true;
  const { subjects = [], sources, mirror, subject_transform: transform } = stream;
  if (mirror || transform || sources?.length) return false;
  return subjects.length > 0 && subjects.every((subject) => filters.includes(subject));
}

/** A consumer that an application has created again is younger. Up to 2.12, so is one that it has updated. Pure. */
export const isSameConsumer = (
  before: Pick<ConsumerProgress, "created">,
  now: Pick<ConsumerProgress, "created">,
): boolean => Date.parse(now.created) <= Date.parse(before.created);

/** A lower bound for the number of messages that a stream has in the range (`after`, `last`]. Pure. */
export function minMessagesBetween(
  { firstSeq, lastSeq, messages }: Readonly<Record<"firstSeq" | "lastSeq" | "messages", number>>,
  after: number,
  last: number,
): number {
  if (messages === 0) return 0;
  const deleted = lastSeq - firstSeq + 1 - messages;
  return Math.max(0, Math.min(last, lastSeq) - Math.max(after, firstSeq - 1) - deleted);
}

/**
 * Compares two observations of a consumer. `passedMessages`: how many messages the stream has at least between their
 * `delivered` sequences. An intact consumer has had a delivery for each of them. For example, one that moved from
 * sequence 50 to 150 while its delivery count went from 50 to 60 has skipped messages. Pure.
 */
export function classifyPositionLoss(
  before: ConsumerProgress,
  now: ConsumerProgress,
  passedMessages: number,
): PositionLoss | undefined {
  if (now.delivered < before.position) return "went-back";
  if (!now.startsAtEnd || now.delivered === before.position) return undefined;
  const minDeliveries = before.receivesAll && now.receivesAll ? passedMessages : 0;
  return now.deliveries - before.ackedDeliveries < minDeliveries ? "skipped" : undefined;
}
