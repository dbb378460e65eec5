import { ByteWriter } from "../byte-writer.ts";
import type { ConsumerState } from "./consumer-state.ts";

const second = 1_000_000_000n;

/**
 * Encodes an `o.dat` of version 2, which stores delivery times as whole seconds. A pending message without a delivery
 * number gets the first one after the floor. Source: nats-server server/store.go (`encodeConsumerState`).
 */
export function encodeConsumerState(state: ConsumerState): Uint8Array {
  const { ackFloor, delivered, pending, redelivered } = state;
  const writer = new ByteWriter(64 + 12 * (pending.length + redelivered.length)).u8(22).u8(2);
  writer.uvarint(ackFloor.consumer).uvarint(ackFloor.stream);
  writer.uvarint(delivered.consumer).uvarint(delivered.stream);
  writer.uvarint(pending.length);
  if (pending.length > 0) {
    // Any base works; the server uses the earliest time.
    const base = (pending.time[0] as bigint) / second;
    writer.varint(base);
    for (let row = 0; row < pending.length; row++) {
      const consumer = pending.consumer[row] || ackFloor.consumer + 1;
      writer.uvarint((pending.stream[row] as number) - ackFloor.stream);
      writer.uvarint(consumer - ackFloor.consumer);
      writer.varint(base - (pending.time[row] as bigint) / second);
    }
  }
  writer.uvarint(redelivered.length);
  for (let row = 0; row < redelivered.length; row++) {
    writer.uvarint((redelivered.stream[row] as number) - ackFloor.stream).uvarint(redelivered.count[row] as number);
  }
  return writer.finish();
}
