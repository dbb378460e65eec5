import { countText } from "../../text/text.ts";
import { ByteReader, MalformedBytes } from "../byte-reader.ts";
import { ByteWriter } from "../byte-writer.ts";
import { type PendingAcks, PendingColumns, type Redelivered } from "./pending-columns.ts";

export type { PendingAcks, Redelivered } from "./pending-columns.ts";

export interface SequencePair {
  /** The consumer's delivery number. */
  readonly consumer: number;
  /** The stream's sequence. */
  readonly stream: number;
}

/** The position of a consumer. */
export interface ConsumerState {
  readonly delivered: SequencePair;
  readonly ackFloor: SequencePair;
  readonly pending: PendingAcks;
  readonly redelivered: Redelivered;
}

const second = 1_000_000_000n;

/**
 * Decodes an `o.dat`. It has no checksum. Source: nats-server server/store.go (`encodeConsumerState`) and
 * server/filestore.go (`decodeConsumerState`). Throws MalformedBytes.
 */
export function decodeConsumerState(bytes: Uint8Array): ConsumerState {
  const reader = new ByteReader(bytes);
  const magic = reader.u8();
  const version = reader.u8();
  if (magic !== 22 || (version !== 1 && version !== 2)) throw new MalformedBytes("unsupported consumer state version");
  const ackFloor = { consumer: reader.uvarint(), stream: reader.uvarint() };
  const delivered = { consumer: reader.uvarint(), stream: reader.uvarint() };
  if (version === 1) {
    // Version 1 stores the next delivery, relative to the floor.
    if (ackFloor.consumer > 1) delivered.consumer += ackFloor.consumer - 1;
    if (ackFloor.stream > 1) delivered.stream += ackFloor.stream - 1;
  }
  const pending = readPending(reader, version, ackFloor);
  const redelivered = readRedelivered(reader, ackFloor);
  if (reader.remaining > 0)
    throw new MalformedBytes(`consumer state has ${countText(reader.remaining, "trailing byte")}`);
  return { delivered, ackFloor, pending, redelivered };
}

function readPending(reader: ByteReader, version: number, floor: SequencePair): PendingAcks {
  const count = reader.uvarint();
  // The count can be wrong: then the bytes end first.
  const pending = new PendingColumns(Math.min(count, reader.remaining));
  const base = count > 0 ? reader.varint() : 0n;
  for (let index = 0; index < count; index++) {
    const stream = above(floor.stream, reader);
    const consumer = version === 2 ? above(floor.consumer, reader) : 0;
    const delta = reader.varint();
    if (stream === 0) throw new MalformedBytes("invalid pending sequence 0 in consumer state");
    pending.add(stream, consumer, (version === 1 ? base + delta : base - delta) * second);
  }
  return pending.build();
}

function readRedelivered(reader: ByteReader, floor: SequencePair): Redelivered {
  const count = reader.uvarint();
  const again = new PendingColumns(Math.min(count, reader.remaining));
  for (let index = 0; index < count; index++) again.add(above(floor.stream, reader), reader.uvarint());
  return again.buildRedelivered();
}

/** Reads a distance from a floor. A value below the floor wraps around at 2^64. */
function above(floor: number, reader: ByteReader): number {
  const value = BigInt.asUintN(64, BigInt(floor) + reader.uvarint64());
  if (value > BigInt(Number.MAX_SAFE_INTEGER)) throw new MalformedBytes("invalid sequence number in consumer state");
  return Number(value);
}

/** Columns of rows in any order. Throws MalformedBytes when a sequence comes twice. */
export function pendingAcks(rows: [stream: number, consumer: number, time: bigint][]): PendingAcks {
  const pending = new PendingColumns(rows.length);
  for (const [stream, consumer, time] of rows) pending.add(stream, consumer, time);
  return pending.build();
}

/** Columns of rows in any order. Throws MalformedBytes when a sequence comes twice. */
export function redelivered(rows: [stream: number, count: number][]): Redelivered {
  const again = new PendingColumns(rows.length);
  for (const [stream, count] of rows) again.add(stream, count);
  return again.buildRedelivered();
}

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

/**
 * The sequence up to which a consumer needs no message. Up to 2.12, the stored floor stays 0 while the first delivered
 * message is pending, even if the consumer started in the middle of the stream. Pure.
 */
export function effectiveFloor({ ackFloor, pending, redelivered }: ConsumerState): number {
  const [firstPending] = pending.stream;
  if (ackFloor.stream > 0 || firstPending === undefined) return ackFloor.stream;
  return Math.min(firstPending, redelivered.stream[0] ?? firstPending) - 1;
}
