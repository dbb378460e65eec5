import { availableParallelism } from "node:os";
import { ignoring } from "../errors.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import type { Repository } from "../repository/repository.ts";
import { SegmentReader } from "../repository/snapshots/segment-reader.ts";
import { inTurns, readAhead } from "../system/in-parallel.ts";
import { copyBytes } from "../system/workers/shared-pipe.ts";
import { WorkerPool } from "../system/workers/worker-pool.ts";
import { thrownBy } from "../system/workers/worker-task.ts";
import type { BlockOptions, BlocksRead } from "./backup-source.ts";
import type { BlockAnswer, BlockOrder, OrderedSegment } from "./block-worker.ts";
import { mostBlockBytes, type PlannedBlock } from "./plan-blocks.ts";

/** For less, starting the workers takes longer than they save. */
const leastBytes = 32 * 1024 * 1024;
/** More would not fit into 256 MiB. */
const threads = Math.min(3, availableParallelism());
/** For the segments, their chunks and their heads. Only the part that is used takes memory. */
const slotBytes = 4 * mostBlockBytes;
/** One stream at a time has workers, for the sake of memory. */
let isBusy = false;

/** Reading the messages one by one then finds a segment that has moved, names the damage, or goes on after it. */
const ofSegment = ignoring("OBJECT_MISSING", "REPOSITORY_DAMAGED");

/** Builds the planned blocks in workers: see `BackupSource.readBlocks`. Throws the store's errors. */
export async function* buildBlocks(
  repository: Repository,
  blocks: readonly PlannedBlock[],
  take: (heads: EntryBatch) => void,
  options: BlockOptions,
): AsyncGenerator<void, BlocksRead> {
  const read = { lastSequence: 0, storedBytes: 0 };
  if (isBusy || blocks.reduce((sum, { bytes }) => sum + bytes, 0) < leastBytes) return read;
  const pool = new WorkerPool<BlockOrder, BlockAnswer>(import.meta.url, "./block-worker", {
    resourceLimits: { maxYoungGenerationSizeMb: 2 },
  });
  const inTurn = inTurns(threads);
  const slots = Array.from({ length: threads + 1 }, () => new Uint8Array(new SharedArrayBuffer(slotBytes)));
  const pieces = repository.readSealed(blocks.flatMap(({ segments }) => segments.map(({ segment }) => segment)));
  const inOrder = inTurns(1);

  const load = async ({ number, segments: planned }: PlannedBlock): Promise<Omit<BlockOrder, "compress">> => {
    let room = slots[number % slots.length] as Uint8Array;
    const segments: OrderedSegment[] = [];
    for (const { segment, live } of planned) {
      const { value: piece } = await pieces.next();
      const sealed = room.subarray(0, piece.sealed.length);
      copyBytes(piece.sealed, sealed);
      room = room.subarray(sealed.length);
      segments.push({ ...piece, sealed, bytes: segment.bytes, messages: segment.messages, live: live.toBytes() });
    }
    return { segments, room, number, stream: options.stream };
  };
  const build = async (planned: PlannedBlock): Promise<readonly [PlannedBlock, BlockAnswer]> => {
    const order = await inOrder(() => load(planned));
    const answer = await inTurn(() => pool.run({ ...order, compress: options.compress() }));
    if (answer.kind === "error") throw thrownBy(answer);
    return [planned, answer];
  };

  isBusy = true;
  try {
    pool.warm(threads);
    const reader = new SegmentReader(options.kernels);
    for await (const [{ segments }, answer] of readAhead(blocks, slots.length, build)) {
      options.signal?.throwIfAborted();
      options.onBlock(answer.block, answer.chunks);
      let taken = 0;
      reader.read(answer.heads, (batch) => {
        batch.rows.payloadLength.set(answer.payloadLengths.subarray(taken, taken + batch.count));
        taken += batch.count;
        take(batch);
      });
      read.lastSequence = answer.block.lastSequence;
      read.storedBytes += segments.reduce((sum, { segment }) => sum + segment.length, 0);
      options.onRead?.(read.storedBytes);
      yield;
    }
  } catch (error) {
    ofSegment(error);
  } finally {
    isBusy = false;
    pool.close();
  }
  return read;
}
