import { decodeConsumerState } from "../../formats/filestore/consumer-state.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import type { StoredConsumer, StreamRecord } from "../../repository/snapshots/stream-record.ts";

/**
 * A consumer as a right restore leaves it. A backup reads consumers before messages, so a job can be pending that was
 * finished a moment later, and is not in the backup. A consumer that was ahead of its stream is moved back to the end. Pure.
 */
export function asRestored(
  consumer: StoredConsumer,
  { through, state, live }: Pick<StreamRecord, "through" | "state" | "live">,
): ConsumerInfo {
  const { exactState, delivered, ack_floor, num_ack_pending } = consumer;
  const last = Math.max(through, state.last_seq);
  const within = (pair: ConsumerInfo["delivered"]) => ({ ...pair, stream_seq: Math.min(pair.stream_seq, last) });
  const pending = exactState === undefined ? [] : decodeConsumerState(Buffer.from(exactState, "base64")).pending.stream;
  const gone = Array.from(pending).filter((sequence) => !live.has(sequence)).length;
  return {
    ...consumer,
    delivered: within(delivered),
    ack_floor: within(ack_floor),
    num_ack_pending: num_ack_pending - gone,
  };
}
