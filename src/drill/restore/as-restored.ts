import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { storedState } from "../../repository/snapshots/carried-state.ts";
import type { StoredConsumer, StreamRecord } from "../../repository/snapshots/stream-record.ts";

/**
 * A consumer as a right restore leaves it. A backup reads consumers before messages, so a job can be pending that was
 * finished a moment later, and is not in the backup. A consumer that was ahead of its stream is moved back to the end. Pure.
 */
export function asRestored(
  consumer: StoredConsumer,
  { through, state, live }: Pick<StreamRecord, "through" | "state" | "live">,
): ConsumerInfo {
  const restored = storedState(consumer);
  const carried = consumer.exactState === undefined ? restored : undefined;
  const delivered = carried
    ? { consumer_seq: carried.delivered.consumer, stream_seq: carried.delivered.stream }
    : consumer.delivered;
  const last = Math.max(through, state.last_seq);
  const within = (pair: ConsumerInfo["delivered"]) => ({ ...pair, stream_seq: Math.min(pair.stream_seq, last) });
  const pending = restored?.pending.stream ?? [];
  const gone = Array.from(pending).filter((sequence) => !live.has(sequence)).length;
  return {
    ...consumer,
    delivered: within(delivered),
    ack_floor: within(consumer.ack_floor),
    num_ack_pending: (carried?.pending.length ?? consumer.num_ack_pending) - gone,
  };
}
