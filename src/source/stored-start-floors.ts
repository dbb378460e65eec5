// A consumer that starts in the middle of a stream can report an "unset" ack floor of 0 until its first message is
// acknowledged. Restored with that floor, it would receive the messages from before its start.
import { isRelightError } from "../errors.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import { effectiveFloor, encodeConsumerState } from "../formats/filestore/consumer-state.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import { hasUnsetFloor, withStartFloors } from "../jetstream/ack-floor.ts";
import { storedState } from "../repository/snapshots/carried-state.ts";
import type { StoredConsumer } from "../repository/snapshots/stream-record.ts";
import type { StreamReader } from "./stream-reader.ts";

/**
 * The consumers of a record, with each unset ack floor replaced by the consumer's start. It reads messages only for a
 * consumer without an exact state.
 */
export async function consumersWithStartFloors(reader: StreamReader): Promise<readonly StoredConsumer[]> {
  const { consumers, live } = reader.record;
  return await withStartFloors(consumers.map(withExactFloor), {
    sequences: live,
    select: (among, subjects) => selectStored(reader, among, subjects),
    lastBefore: (time) => findLastBefore(reader, time),
  });
}

/** A stored state names the first pending message, so nothing has to be counted. */
function withExactFloor(consumer: StoredConsumer): StoredConsumer {
  const state = hasUnsetFloor(consumer) ? storedState(consumer) : undefined;
  if (state === undefined) return consumer;
  const floor = effectiveFloor(state);
  const corrected = { ...consumer, ack_floor: { ...consumer.ack_floor, stream_seq: floor } };
  // A carried state takes its floor from the consumer.
  if (consumer.exactState === undefined) return corrected;
  const encoded = encodeConsumerState({ ...state, ackFloor: { ...state.ackFloor, stream: floor } });
  return { ...corrected, exactState: Buffer.from(encoded).toString("base64") };
}

async function findLastBefore(reader: StreamReader, time: bigint): Promise<number> {
  try {
    const { live } = reader;
    const later = live.difference(await reader.sequencesUntil(time - 1n));
    return later.count > 0 ? later.first - 1 : live.last;
  } catch (error) {
    if (!isRelightError(error)) throw error;
    return 0;
  }
}

async function selectStored(
  reader: StreamReader,
  among: SequenceRanges,
  subjects: readonly string[],
): Promise<SequenceRanges> {
  const matches = new SequenceRanges();
  const take = ({ rows, count }: EntryBatch): void => {
    for (const sequence of rows.sequence.subarray(0, count)) matches.append(sequence);
  };
  try {
    await Array.fromAsync(reader.read(take, { only: among, select: { subjects } }));
  } catch (error) {
    // A description must also work with archived or damaged packs. Fewer matches only make the start earlier.
    if (!isRelightError(error)) throw error;
  }
  return matches;
}
