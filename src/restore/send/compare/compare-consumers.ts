import { hasUnsetFloor } from "../../../jetstream/ack-floor.ts";
import type { ConsumerInfo } from "../../../jetstream/api-types.ts";
import { countText } from "../../../text/text.ts";
import type { Deviation } from "./deviation.ts";

/** Sequences of the stream. */
export interface ConsumerPosition {
  readonly delivered: number;
  readonly ackFloor: number;
  /** How many messages wait for an acknowledgement. */
  readonly unacknowledged?: number;
  /** The server reported 0 instead of the consumer's start, which a restore fills in. */
  readonly isFloorUnset?: true;
}

/** A consumer without a position only has to exist. */
export interface ComparedConsumer {
  readonly name: string;
  readonly position?: ConsumerPosition | undefined;
}

export const toComparedConsumer = (consumer: ConsumerInfo): ComparedConsumer => ({
  name: consumer.name,
  position: {
    delivered: consumer.delivered.stream_seq,
    ackFloor: consumer.ack_floor.stream_seq,
    unacknowledged: consumer.num_ack_pending,
    ...(hasUnsetFloor(consumer) && { isFloorUnset: true }),
  },
});

/**
 * Compares consumers by name. `silent` lists those that exist but did not respond. `firstSequence` is the first
 * sequence of the actual stream. Pure.
 */
export function compareConsumers(
  expected: readonly ComparedConsumer[],
  actual: readonly ComparedConsumer[],
  silent: readonly string[],
  firstSequence = 0,
): readonly Deviation[] {
  const deviations = silent.map((name) => deviation(name, "consumer-silent", "did not respond"));
  const unmatched = new Map(actual.map((consumer) => [consumer.name, consumer]));
  for (const { name, position } of expected) {
    const match = unmatched.get(name);
    unmatched.delete(name);
    if (!match && !silent.includes(name)) deviations.push(deviation(name, "consumer-missing", "is missing"));
    if (!position || !match?.position) continue;
    if (skipsOnlyRemoved(position, match.position, firstSequence - 1)) continue;
    deviations.push(...comparePositions(name, position, match.position));
  }
  for (const name of unmatched.keys()) deviations.push(deviation(name, "consumer-added", "did not exist before"));
  return deviations;
}

/** Whether the server has only moved the consumer past expired messages, which end at `lastRemoved`. */
const skipsOnlyRemoved = (expected: ConsumerPosition, actual: ConsumerPosition, lastRemoved: number): boolean =>
  expected.ackFloor < lastRemoved &&
  actual.ackFloor === lastRemoved &&
  actual.delivered === Math.max(expected.delivered, lastRemoved);

function comparePositions(name: string, expected: ConsumerPosition, actual: ConsumerPosition): readonly Deviation[] {
  const maxFloor = expected.delivered - (expected.unacknowledged ?? 0);
  const isFloorFilledIn = expected.isFloorUnset && actual.ackFloor <= maxFloor;
  const expectedFloor = isFloorFilledIn ? actual.ackFloor : expected.ackFloor;
  // If one side lacks the number of pending acknowledgements, the two count as equal.
  const expectedPending = expected.unacknowledged ?? actual.unacknowledged ?? 0;
  const actualPending = actual.unacknowledged ?? expectedPending;
  const hasSameDelivered = actual.delivered === expected.delivered;
  const hasSameFloor = actual.ackFloor === expectedFloor;
  if (hasSameDelivered && hasSameFloor && actualPending === expectedPending) return [];

  const isResetToFloor = hasSameFloor && actual.delivered === expectedFloor && actualPending === 0;
  if (isResetToFloor && expected.unacknowledged !== undefined) {
    const effect = `${countText(expectedPending, "message")} will be redelivered`;
    return [deviation(name, "consumer-at-floor", `will resume from its ack floor, so ${effect}`)];
  }

  const changes = [
    `delivered ${expected.delivered} → ${actual.delivered}`,
    `ack floor ${expectedFloor} → ${actual.ackFloor}`,
  ];
  if (actualPending !== expectedPending) changes.push(`unacknowledged ${expectedPending} → ${actualPending}`);
  const previous = `its previous position (${changes.join(", ")})`;
  const hasLostAcks = hasSameDelivered && actualPending > expectedPending;
  const isBehind = actual.ackFloor < expectedFloor || actual.delivered < expected.delivered || hasLostAcks;
  if (isBehind)
    return [deviation(name, "consumer-behind", `is behind ${previous}, so some messages will be redelivered`)];
  return [deviation(name, "consumer-ahead", `is ahead of ${previous}`)];
}

const deviation = (consumer: string, code: Deviation["code"], text: string): Deviation => ({
  code,
  consumer,
  text: `consumer "${consumer}" ${text}`,
});
