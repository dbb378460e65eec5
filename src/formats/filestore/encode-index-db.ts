import { ByteWriter } from "../byte-writer.ts";
import type { IndexedBlock } from "./index-db.ts";

/** A block in an index. Sequences are inclusive, times are nanoseconds since 1970, `bytes` counts the live records. */
export interface BlockToIndex extends Omit<IndexedBlock, "messages"> {
  readonly bytes: number;
  /** Missing sequences between first and last, as ascending ranges. */
  readonly deleted: readonly (readonly [number, number])[];
}

export interface IndexedSubject {
  readonly subject: Uint8Array;
  readonly messages: number;
  readonly firstBlock: number;
  readonly lastBlock: number;
}

export interface IndexToEncode {
  readonly messages: number;
  /** At least one block; each has a live message. */
  readonly blocks: readonly BlockToIndex[];
  readonly subjectCount: number;
  readonly subjects: Iterable<IndexedSubject>;
  /** Checksum of the last record in the last block. */
  readonly lastChecksum: bigint;
  /**
   * Lists an empty block 0, which has no file. A server drops it while loading, and so rewrites the index within about
   * two minutes. Otherwise an encrypted store keeps the subjects in plaintext until the stream is next written to.
   */
  readonly forcesRewrite?: boolean | undefined;
}

/**
 * Encodes an `index.db` of version 1, without its final hash. Every server from 2.10 on reads this version. It has no
 * per-message TTLs or schedules, so it cannot be used for streams with such messages. Source: nats-server
 * server/filestore.go (`_writeFullState` of 2.10, `recoverFullState`).
 */
export function encodeIndexDb(index: IndexToEncode): Uint8Array {
  const { messages, blocks, subjectCount, subjects, lastChecksum, forcesRewrite } = index;
  const first = blocks[0] as BlockToIndex;
  const last = blocks.at(-1) as BlockToIndex;
  const writer = new ByteWriter().u8(11).u8(1);
  writer.uvarint(messages).uvarint(blocks.reduce((sum, { bytes }) => sum + bytes, 0));
  writer.uvarint(first.first).varint(first.firstTime).uvarint(last.last).varint(last.lastTime);
  writer.uvarint(subjectCount);
  for (const { subject, messages: total, firstBlock, lastBlock } of subjects) {
    writer.uvarint(subject.length).bytes(subject).uvarint(total).uvarint(firstBlock);
    if (total > 1) writer.uvarint(lastBlock);
  }
  const listed = forcesRewrite
    ? [{ ...first, number: 0, bytes: 0, last: first.first - 1, deleted: [] }, ...blocks]
    : blocks;
  writer.uvarint(listed.length);
  for (const block of listed) {
    writer.uvarint(block.number).uvarint(block.bytes);
    writer.uvarint(block.first).varint(block.firstTime - first.firstTime);
    writer.uvarint(block.last).varint(block.lastTime - first.firstTime);
    const deleted = block.deleted.reduce((sum, [from, to]) => sum + to - from + 1, 0);
    writer.uvarint(deleted);
    if (deleted > 0) encodeDeletedMap(writer, block.deleted, deleted);
  }
  return writer.uvarint(last.number).u64(lastChecksum).finish();
}

const words = 32;
/** Sequences that one node covers. */
const span = 64 * words;

interface Node {
  readonly base: number;
  readonly bits: Uint32Array;
}

/**
 * Encodes the deleted sequences of a block (ascending ranges with `size` sequences in total) as the server's tree of
 * bitmaps. Readers insert the nodes in the given order without balancing, so parents come first. Source: nats-server
 * server/avl/seqset.go (`Encode`, `decodev2`).
 */
export function encodeDeletedMap(writer: ByteWriter, runs: readonly (readonly [number, number])[], size: number): void {
  const nodes = bitmaps(runs);
  writer.u8(22).u8(2).u32(nodes.length).u32(size);
  const height = (from: number, to: number): number => (from >= to ? 0 : Math.ceil(Math.log2(to - from + 1)));
  const write = (from: number, to: number): void => {
    if (from >= to) return;
    const middle = (from + to) >>> 1;
    const { base, bits } = nodes[middle] as Node;
    writer.u64(BigInt(base));
    for (const half of bits) writer.u32(half);
    writer.u16(height(from, to));
    write(from, middle);
    write(middle + 1, to);
  };
  write(0, nodes.length);
}

function bitmaps(runs: readonly (readonly [number, number])[]): Node[] {
  const nodes: Node[] = [];
  for (const [first, last] of runs) {
    for (let sequence = first; sequence <= last; sequence++) {
      const base = Math.floor(sequence / span) * span;
      let node = nodes.at(-1);
      if (node?.base !== base) {
        node = { base, bits: new Uint32Array(2 * words) };
        nodes.push(node);
      }
      const bit = sequence - base;
      node.bits[bit >>> 5] = (node.bits[bit >>> 5] as number) | (1 << (bit & 31));
    }
  }
  return nodes;
}
