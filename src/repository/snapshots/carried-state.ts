// Consumer info has only counters and the ack floor, up to which all messages are acknowledged. The "exact state" also
// lists the pending messages, but not every backup can get it. A backup without one "carries" an earlier one forward, so
// that a restore does not redeliver everything above the floor.
//
// Each position has two numbers: `stream` is a stream sequence, and `consumer` counts deliveries.
import {
  type ConsumerState,
  decodeConsumerState,
  pendingAcks,
  redelivered,
} from "../../formats/filestore/consumer-state.ts";
import { hasUnsetFloor } from "../../jetstream/ack-floor.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { filtersOf } from "../../jetstream/consumer-filters.ts";
import type { StoredConsumer } from "./stream-record.ts";

/** About 15,000 pending messages. A follower writes the state again with every new position. */
const maxCarriedLength = 128 * 1024;

const decode = (base64: string): ConsumerState => decodeConsumerState(Buffer.from(base64, "base64"));

/** The state that a restore gives a consumer. Undefined: only its position is known. Pure. */
export function storedState(consumer: StoredConsumer): ConsumerState | undefined {
  if (consumer.exactState !== undefined) return decode(consumer.exactState);
  if (consumer.carriedState !== undefined) return aboveFloor(decode(consumer.carriedState), consumer);
  return undefined;
}

/**
 * Carries the exact state of an earlier reading of the consumer forward, unless the consumer has a newer one. Pure.
 *
 * Invariant: an acknowledged message stays acknowledged until the consumer is reset or re-created. If 2,000 messages
 * were delivered and only message 1 was pending, then 2 to 2,000 are still done when the floor is still 0 an hour later.
 */
export function withCarriedState(reading: StoredConsumer, earlier: StoredConsumer | undefined): StoredConsumer {
  const current = earlier ? withEarlierFilter(reading, earlier) : reading;
  const carriedState = earlier?.exactState ?? earlier?.carriedState;
  if (earlier === undefined || carriedState === undefined || carriedState.length > maxCarriedLength) return current;
  const needsState = current.num_ack_pending > 0 && current.exactState === undefined;
  if (!needsState || carriedState === current.carriedState || !isSameConsumer(earlier, current)) return current;

  const state = aboveFloor(decode(carriedState), current);
  if (!followsFrom(state, earlier, current) || countAcksAboveFloor(state) === 0) return current;
  const hasNewerState = (storedState(current)?.delivered.consumer ?? 0) > state.delivered.consumer;
  return hasNewerState ? current : { ...current, carriedState };
}

/** While the ack floor is unset, only the first filter leads back to the consumer's start: see `findStartFloor`. */
function withEarlierFilter(current: StoredConsumer, earlier: StoredConsumer): StoredConsumer {
  if (!hasUnsetFloor(current) || !hasUnsetFloor(earlier) || current.beforeFilterChange) return current;
  const { stream_seq: lastDelivered, consumer_seq: deliveries } = earlier.delivered;
  const filters = filtersOf(earlier.config);
  const hasChanged = String(filters) !== String(filtersOf(current.config));
  const { beforeFilterChange = hasChanged ? { lastDelivered, deliveries, filters } : undefined } = earlier;
  return beforeFilterChange ? { ...current, beforeFilterChange } : current;
}

/** At most how many acknowledged messages a restore delivers again, because no stored state covers them. Pure. */
export function countUnrecordedAcks(consumer: StoredConsumer): number {
  if (consumer.num_ack_pending === 0 || consumer.exactState !== undefined) return 0;
  const state = storedState(consumer);
  const repeated = state
    ? state.pending.length + countDeliveredSince(state.delivered, consumer)
    : countDeliveredSince(floorOf(consumer), consumer);
  return Math.max(0, repeated - consumer.num_ack_pending);
}

const floorOf = ({ ack_floor }: ConsumerInfo): ConsumerState["ackFloor"] => ({
  consumer: ack_floor.consumer_seq,
  stream: ack_floor.stream_seq,
});

/** An upper bound: retries inflate the count of deliveries, and filters and gaps inflate the range of sequences. */
const countDeliveredSince = (start: ConsumerState["delivered"], { delivered }: ConsumerInfo): number =>
  Math.min(delivered.consumer_seq - start.consumer, delivered.stream_seq - start.stream);

const countAcksAboveFloor = ({ delivered, ackFloor, pending }: ConsumerState): number =>
  Math.max(0, Math.min(delivered.consumer - ackFloor.consumer, delivered.stream - ackFloor.stream) - pending.length);

/** Up to 2.12, an update or a restart also changes `created`. That only costs redeliveries. */
function isSameConsumer(earlier: ConsumerInfo, current: ConsumerInfo): boolean {
  const identity = ({ created, config }: ConsumerInfo): string =>
    JSON.stringify([created, config.ack_policy, config.filter_subject, config.filter_subjects]);
  return identity(earlier) === identity(current);
}

/**
 * Whether deliveries and acknowledgements alone explain the current counters. A reset keeps `created`, but counts
 * deliveries from 1 again, so its counters stop matching even after they have passed the earlier ones.
 */
function followsFrom(state: ConsumerState, earlier: ConsumerInfo, current: ConsumerInfo): boolean {
  const { delivered, ack_floor: floor } = current;
  const hasGoneBack =
    delivered.consumer_seq < earlier.delivered.consumer_seq ||
    delivered.stream_seq < earlier.delivered.stream_seq ||
    floor.stream_seq < earlier.ack_floor.stream_seq;
  if (hasGoneBack) return false;

  const { pending } = state;
  const hasSameFloor =
    floor.stream_seq === earlier.ack_floor.stream_seq && floor.consumer_seq === earlier.ack_floor.consumer_seq;
  // A server moves the floor to just below the oldest pending message, and below that message's first delivery.
  const isBelowKnownPending =
    pending.stream[0] === floor.stream_seq + 1 && pending.consumer[0] === floor.consumer_seq + 1;
  const maxPending = pending.length + countDeliveredSince(state.delivered, current);
  return (hasSameFloor || isBelowKnownPending) && current.num_ack_pending <= maxPending;
}

/** Raises an earlier state to the consumer's current floor. */
function aboveFloor(state: ConsumerState, current: ConsumerInfo): ConsumerState {
  const ackFloor = floorOf(current);
  const rowsAbove = (sequences: ArrayLike<number>): [sequence: number, row: number][] =>
    Array.from(sequences, (sequence, row): [number, number] => [sequence, row]).filter(
      ([sequence]) => sequence > ackFloor.stream,
    );
  const { pending, redelivered: retries } = state;
  return {
    delivered: state.delivered,
    ackFloor,
    pending: pendingAcks(
      rowsAbove(pending.stream).map(([sequence, row]) => [
        sequence,
        Math.max(pending.consumer[row] as number, ackFloor.consumer + 1),
        pending.time[row] as bigint,
      ]),
    ),
    redelivered: redelivered(
      rowsAbove(retries.stream).map(([sequence, row]) => [sequence, retries.count[row] as number]),
    ),
  };
}
