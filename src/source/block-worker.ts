/** The worker that turns encrypted segments into one block of a v1 archive, in S2 chunks that are ready to send. */

import { zstdDecompressSync } from "node:zlib";
import { BlockBuilder, type BlockTarget, type BuiltBlock } from "../formats/archive/block-builder.ts";
import { Kernels } from "../formats/kernels/kernels.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import { chunkForAll } from "../repository/packs/compress-now.ts";
import { damaged, type SealedPiece, unseal } from "../repository/packs/sealed-piece.ts";
import { BuildArea } from "../repository/snapshots/build-area.ts";
import { onlySequences, SegmentReader } from "../repository/snapshots/segment-reader.ts";
import { freeMemory } from "../system/free-memory.ts";
import { copyBytes } from "../system/workers/shared-pipe.ts";
import { serveOrders } from "../system/workers/worker-task.ts";

export interface OrderedSegment extends SealedPiece {
  /** What the record says of its content. */
  readonly bytes: number;
  readonly messages: number;
  /** The sequences to keep: {@link SequenceRanges.toBytes}. */
  readonly live: Uint8Array;
}

export interface BlockOrder extends BlockTarget {
  readonly segments: readonly OrderedSegment[];
  /** Shared memory for the answer. That may overwrite the segments which were opened. */
  readonly room: Uint8Array;
}

export interface BlockAnswer {
  readonly kind: "built";
  readonly block: BuiltBlock;
  readonly chunks: Uint8Array;
  /** The messages as entries without payloads, and the lengths that the payloads had. */
  readonly heads: Uint8Array;
  readonly payloadLengths: Uint32Array;
}

const kernels = Kernels.create();

serveOrders(({ segments, room, ...target }: BlockOrder): BlockAnswer => {
  kernels.reset();
  let used = 0;
  const put = (bytes: Uint8Array): Uint8Array => {
    copyBytes(bytes, room, used);
    used += bytes.length;
    return room.subarray(used - bytes.length, used);
  };
  const builder = new BlockBuilder(kernels, target, put);
  const heads = new BuildArea(kernels);
  const reader = new SegmentReader(kernels, Math.max(...segments.map(({ bytes }) => bytes)));
  const payloadLengths = new Uint32Array(segments.reduce((sum, { messages }) => sum + messages, 0));
  let kept = 0;
  for (const segment of segments) {
    const live = SequenceRanges.fromBytes(segment.live);
    const entries = entriesOf(segment);
    const found = reader.read(entries, (all) => {
      const batch = onlySequences(all, live);
      const { rows, count } = batch;
      builder.messages(batch);
      payloadLengths.set(rows.payloadLength.subarray(0, count), kept);
      kept += count;
      rows.payloadLength.fill(0);
      heads.build(rows, 0, count);
    });
    freeMemory(entries);
    if (found !== segment.messages) throw damaged(segment.name, segment.offset);
  }
  const block = builder.end();
  const chunks = room.subarray(0, used);
  return { kind: "built", block, chunks, heads: put(heads.takeView()), payloadLengths };
});

function entriesOf(segment: OrderedSegment): Buffer {
  const compressed = unseal(segment);
  try {
    return zstdDecompressSync(compressed, { chunkSize: chunkForAll({ length: segment.bytes }) });
  } catch (error) {
    throw damaged(segment.name, segment.offset, error);
  } finally {
    freeMemory(compressed);
  }
}
