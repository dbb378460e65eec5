import { encodeConsumerState, pendingAcks, redelivered } from "../../src/formats/filestore/consumer-state.ts";
import type { StoredConsumer } from "../../src/repository/snapshots/stream-record.ts";
import { sketchConsumer } from "./sketch-consumer.ts";

/** A consumer that has received messages 1 to `delivered` once each, and has acknowledged all but `pending`. */
export function stuckConsumer(delivered: number, pending: readonly number[]): StoredConsumer {
  const floor = Math.min(...pending) - 1;
  return {
    ...sketchConsumer({ position: delivered }),
    delivered: { consumer_seq: delivered, stream_seq: delivered },
    ack_floor: { consumer_seq: floor, stream_seq: floor },
    num_ack_pending: pending.length,
  };
}

/** The same consumer after a server snapshot. */
export function exactConsumer(delivered: number, pending: readonly number[]): StoredConsumer {
  const floor = Math.min(...pending) - 1;
  const state = encodeConsumerState({
    delivered: { consumer: delivered, stream: delivered },
    ackFloor: { consumer: floor, stream: floor },
    pending: pendingAcks(pending.map((sequence) => [sequence, sequence, 1_700_000_000_000_000_000n])),
    redelivered: redelivered([]),
  });
  return { ...stuckConsumer(delivered, pending), exactState: Buffer.from(state).toString("base64") };
}
