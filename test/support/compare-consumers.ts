import type { Difference } from "./difference.ts";
import type { ConsumerFacts } from "./read-consumers.ts";
import { configDifferences } from "./same-config.ts";

/** Expected differences between consumers. None is tolerated by default. */
export interface ConsumerTolerances {
  /**
   * Consumers that may be missing afterwards, chosen by their earlier state. A v1 snapshot has no consumer with
   * `mem_storage` (`(c) => c.config.mem_storage === true`).
   */
  readonly missingConsumers?: (before: ConsumerFacts) => boolean;
  /** Fields of a consumer's configuration that may differ, such as "num_replicas". */
  readonly consumerConfig?: readonly string[];
  /** Fields of a consumer's state that may differ: "num_pending", "num_redelivered", "delivered.consumer_seq", … */
  readonly consumerState?: readonly string[];
  /**
   * Expects the effect of a v2 snapshot of a cluster on unacknowledged messages. `delivered` goes back to the
   * acknowledgement floor, and nothing is pending or redelivered. So more messages are left to deliver.
   */
  readonly rolledBackToAckFloor?: boolean;
}

/** Compares consumers by name: configuration, delivered, acknowledgement floor and pending messages. */
export function compareConsumers(
  before: readonly ConsumerFacts[],
  after: readonly ConsumerFacts[],
  tolerate: ConsumerTolerances = {},
): Difference[] {
  const differences: Difference[] = [];
  const there = new Map(after.map((consumer) => [consumer.name, consumer]));
  for (const was of before) {
    const is = there.get(was.name);
    there.delete(was.name);
    if (is) differences.push(...compareConsumer(was, is, tolerate));
    else if (!tolerate.missingConsumers?.(was)) differences.push({ kind: "consumer-missing", consumer: was.name });
  }
  for (const name of there.keys()) differences.push({ kind: "consumer-extra", consumer: name });
  return differences;
}

function compareConsumer(was: ConsumerFacts, is: ConsumerFacts, tolerate: ConsumerTolerances): Difference[] {
  const differences: Difference[] = [];
  for (const difference of configDifferences(was.config, is.config)) {
    if (tolerate.consumerConfig?.includes(difference.field)) continue;
    differences.push({ kind: "consumer-config", consumer: was.name, ...difference });
  }
  const expected = positionOf(tolerate.rolledBackToAckFloor ? rolledBack(was) : was);
  const actual = positionOf(is);
  const rolled = tolerate.rolledBackToAckFloor === true && was.num_ack_pending > 0;
  for (const [field, value] of Object.entries(expected)) {
    if (value === actual[field] || tolerate.consumerState?.includes(field)) continue;
    // Only the server can apply the consumer's filter, so the exact number is unknown.
    if (rolled && field === "num_pending" && Number(actual[field]) >= Number(value)) continue;
    differences.push({ kind: "consumer-state", consumer: was.name, field, before: value, after: actual[field] });
  }
  return differences;
}

function rolledBack(consumer: ConsumerFacts): ConsumerFacts {
  if (consumer.num_ack_pending === 0) return consumer;
  return { ...consumer, delivered: consumer.ack_floor, num_ack_pending: 0, num_redelivered: 0 };
}

function positionOf(consumer: ConsumerFacts): Record<string, number | boolean> {
  return {
    "delivered.consumer_seq": consumer.delivered.consumer_seq,
    "delivered.stream_seq": consumer.delivered.stream_seq,
    "ack_floor.consumer_seq": consumer.ack_floor.consumer_seq,
    "ack_floor.stream_seq": consumer.ack_floor.stream_seq,
    num_ack_pending: consumer.num_ack_pending,
    num_redelivered: consumer.num_redelivered,
    num_pending: consumer.num_pending,
    paused: consumer.pause_remaining !== undefined,
  };
}
