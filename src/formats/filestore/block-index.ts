import { ByteReader, MalformedBytes } from "../byte-reader.ts";
import { ByteWriter } from "../byte-writer.ts";
import { SequenceRanges } from "../sequence-ranges.ts";
import { DeletedMapBuilder, decodeDeletedMapHead, deletedMapHeadBytes } from "./deleted-map.ts";

/** `msgs/N.idx`: the index of one block, written by servers before 2.10. Times are nanoseconds since 1970. */
export interface BlockIndex {
  readonly messages: number;
  readonly bytes: number;
  readonly firstSequence: number;
  readonly firstTime: bigint;
  /** `firstSequence - 1` if the block has no messages. */
  readonly lastSequence: number;
  readonly lastTime: bigint;
  /** Checksum of the last record when the index was written. */
  readonly lastChecksum: bigint;
  readonly live: SequenceRanges;
}

/**
 * Decodes an `N.idx`. It has no checksum, but its number of messages must match its deletes.
 *
 * Source: nats-server v2.9.25 server/filestore.go (`writeIndexInfo`, `readIndexInfo`). Version 2, of a few releases
 * after that, stores the deletes as a map. Throws MalformedBytes.
 */
export function decodeBlockIndex(bytes: Uint8Array): BlockIndex {
  const reader = new ByteReader(bytes);
  const magic = reader.u8();
  const version = reader.u8();
  if (magic !== 22 || (version !== 1 && version !== 2)) throw new MalformedBytes("not a valid block index");
  const messages = reader.uvarint();
  const size = reader.uvarint();
  const firstSequence = reader.uvarint();
  const firstTime = reader.varint();
  const lastSequence = reader.uvarint();
  const lastTime = reader.varint();
  const deletedCount = reader.uvarint();
  const lastChecksum = reader.u64();
  const deleted = version === 1 ? deltas(reader, firstSequence, deletedCount) : map(reader, deletedCount);
  // A block that never had messages has zeros for both.
  const none = lastSequence < firstSequence || (messages === 0 && deletedCount === 0);
  const live = none ? deleted : SequenceRanges.from([[firstSequence, lastSequence]]).difference(deleted);
  if (live.count !== messages) throw new MalformedBytes("inconsistent message counts in block index");
  return { messages, bytes: size, firstSequence, firstTime, lastSequence, lastTime, lastChecksum, live };
}

/**
 * Reads the deletes of version 1: distances from the first sequence, unordered. There can be fewer than the count, if
 * some were before a first sequence that has moved on. If there are none, bytes of an older index can follow.
 */
function deltas(reader: ByteReader, first: number, count: number): SequenceRanges {
  const sequences = new Float64Array(Math.min(count, reader.remaining));
  let found = 0;
  while (found < count && reader.remaining > 0) sequences[found++] = first + reader.uvarint();
  const ranges = new SequenceRanges();
  for (const sequence of sequences.subarray(0, found).sort()) {
    if (ranges.runs > 0 && sequence === ranges.last)
      throw new MalformedBytes("duplicate deleted sequence in block index");
    ranges.append(sequence);
  }
  return ranges;
}

function map(reader: ByteReader, count: number): SequenceRanges {
  if (count === 0) return new SequenceRanges();
  const head = decodeDeletedMapHead(reader.take(deletedMapHeadBytes));
  const builder = new DeletedMapBuilder(head);
  for (let node = 0; node < head.nodes; node++) builder.add(reader.take(head.nodeBytes));
  return builder.build();
}

/**
 * Returns the `1.idx` for an empty `1.blk`. nats-server 2.9 stores the last sequence of an empty stream there, as it
 * does not read it from a block. Source: nats-server v2.9.25 server/filestore.go (`writeIndexInfo`).
 */
export function emptyBlockIndex(lastSequence: number): Uint8Array {
  const index = new ByteWriter().u8(22).u8(1);
  // Zero messages and bytes, the first sequence and its time, the last one and its time, no deletes.
  index.uvarint(0).uvarint(0);
  index.uvarint(lastSequence + 1).varint(0n);
  index.uvarint(lastSequence).varint(0n);
  index.uvarint(0);
  // Checksum of the last record, which does not exist.
  for (let byte = 0; byte < 8; byte++) index.u8(0);
  return index.finish();
}
