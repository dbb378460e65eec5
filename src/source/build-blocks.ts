import { availableParallelism } from "node:os";
import { ignoring } from "../errors.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import type { Repository } from "../repository/repository.ts";
import { SegmentReader } from "../repository/snapshots/segment-reader.ts";
import { inTurns } from "../system/in-parallel.ts";
import { copyBytes } from "../system/workers/shared-pipe.ts";
import { WorkerPool } from "../system/workers/worker-pool.ts";
import { type TaskError, thrownBy } from "../system/workers/worker-task.ts";
import type { BlockOptions, BlocksRead } from "./backup-source.ts";
import type { BlockAnswer, BlockOrder, OrderedSegment } from "./block-worker.ts";
import { mostBlockBytes, type PlannedBlock } from "./plan-blocks.ts";

/** For less, starting the workers takes longer than they save. */
const leastBytes = 32 * 1024 * 1024;
/** More would not fit into 256 MiB. */
const threads = Math.min(3, availableParallelism());
/** Far more than the headers of S2 and the encryption add to a block. */
const leadBytes = 256 * 1024;
/** For the chunks of a block and the heads of its messages. Only the part that is used takes memory. */
const slotBytes = 2 * mostBlockBytes + leadBytes;
/** One stream at a time has workers, for the sake of memory. */
let isBusy = false;

/** The caller reads on after these errors. It then finds a segment that has moved, or reports the damage. */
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
  const slots = Array.from({ length: threads }, () => new Uint8Array(new SharedArrayBuffer(slotBytes)));
  const pieces = repository.readSealed(blocks.flatMap(({ segments }) => segments.map(({ segment }) => segment)));
  const inOrder = inTurns(1);

  const load = async ({ number, bytes, segments: planned }: PlannedBlock): Promise<Omit<BlockOrder, "compress">> => {
    const room = slots[number % slots.length] as Uint8Array;
    // The segments lie at the end of their chunks' memory. Chunks are larger, so they never reach one that is unread.
    let at = bytes + leadBytes - planned.reduce((sum, { segment }) => sum + segment.length, 0);
    const segments: OrderedSegment[] = [];
    for (const { segment, live } of planned) {
      const { value: piece } = await pieces.next();
      const sealed = room.subarray(at, at + piece.sealed.length);
      copyBytes(piece.sealed, sealed);
      at += sealed.length;
      segments.push({ ...piece, sealed, bytes: segment.bytes, messages: segment.messages, live: live.toBytes() });
    }
    return { segments, room, number, stream: options.stream };
  };
  const underWay: Promise<BlockAnswer | TaskError>[] = [];
  const begin = (planned: PlannedBlock | undefined): void => {
    if (!planned) return;
    const answer = inOrder(() => load(planned)).then((order) => pool.run({ ...order, compress: options.compress() }));
    // A failure is met in its turn, if that comes.
    answer.catch(() => {});
    underWay.push(answer);
  };

  isBusy = true;
  try {
    pool.warm(threads);
    const reader = new SegmentReader(options.kernels);
    for (const planned of blocks.slice(0, threads)) begin(planned);
    for (const [index, { segments }] of blocks.entries()) {
      const answer = await underWay.shift()!;
      if (answer.kind === "error") throw thrownBy(answer);
      options.signal?.throwIfAborted();
      options.onBlock(answer.block, answer.chunks);
      let taken = 0;
      reader.read(answer.heads, (batch) => {
        batch.rows.payloadLength.set(answer.payloadLengths.subarray(taken, taken + batch.count));
        taken += batch.count;
        take(batch);
      });
      // The slot is free, so its worker goes on while this block is sent.
      begin(blocks[index + threads]);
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
