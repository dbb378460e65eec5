import { mayBacktrack, payloadSources, withoutPayloadFilters } from "../../formats/edit/message-filter.ts";
import { WrongForecast } from "../../formats/edit/run-edit.ts";
import { systemClock } from "../../system/clock.ts";
import type { Context } from "../../system/context.ts";
import { WorkerPool } from "../../system/workers/worker-pool.ts";
import { thrownBy } from "../../system/workers/worker-task.ts";
import { type EditAnswer, EditCounter, type EditOrder } from "./edit-protocol.ts";
import { PackInWorker } from "./pack-in-worker.ts";

const pool = new WorkerPool<EditOrder, EditAnswer>(import.meta.url, "./edit-worker", {
  resourceLimits: { maxYoungGenerationSizeMb: 16 },
});

/** From this uncompressed size on, a second thread for the compression saves time. */
const muchBytes = 16 * 1024 * 1024;

/** Starts a worker in advance, for an edit that will follow soon. */
export function prepareEdit(): void {
  pool.warm();
}

export type Done = Extract<EditAnswer, { kind: "done" }>;

export interface EditWatch extends Context {
  /** Called a hundred times a second with the bytes read so far, in all passes. */
  readonly onRead?: ((bytes: number) => void) | undefined;
  /** Called as often with the size of the new file, once another thread may read it. */
  readonly onWritten?: ((bytes: number) => void) | undefined;
  /** The new file will be large, so start the compression thread at once. */
  readonly large?: boolean;
}

/**
 * Edits an archive in a worker. Throws {@link WrongForecast}, ARCHIVE_DAMAGED, SNAPSHOT_INCOMPLETE, FILE_SYSTEM,
 * CANCELLED.
 */
export async function editInWorker(
  order: Omit<EditOrder, "counters" | "pipe" | "payloadSources">,
  { signal, onRead, onWritten, large = false }: EditWatch,
): Promise<Done> {
  const counters = new SharedArrayBuffer(EditCounter.size * 4);
  const shared = new Int32Array(counters);
  const cancel = (): void => void Atomics.store(shared, EditCounter.cancelled, 1);
  signal?.addEventListener("abort", cancel, { once: true });
  if (signal?.aborted) cancel();
  const { out } = order;
  const pack = new PackInWorker({ path: out ?? "", counters });
  // Not for v1: its larger blocks take longer to hand over, and another thread already reads them back. Not for
  // obfuscated payloads either: these are zeros, which are faster to compress than to hand over.
  const worthwhile = out !== undefined && order.format === "v2" && order.keys === undefined;
  // The other threads depend on these looks, so they go by the host's clock.
  const stopLooking = systemClock.every(10, () => {
    onRead?.(Atomics.load(shared, EditCounter.readKiB) * 1024);
    if (Atomics.load(shared, EditCounter.readable) === 1)
      onWritten?.(Atomics.load(shared, EditCounter.writtenKiB) * 1024);
    if (worthwhile && Atomics.load(shared, EditCounter.madeKiB) * 1024 > muchBytes) pack.start();
  });
  try {
    const { select } = order.spec;
    const spec = { ...order.spec, select: select && withoutPayloadFilters(select) };
    const running = pool.run(
      { ...order, spec, payloadSources: payloadSources(select), counters, pipe: pack.pipe },
      mayBacktrack(select) ? signal : undefined,
    );
    if (worthwhile && large) pack.start();
    const answer = await running.finally(stopLooking);
    // If the edit failed, the compression thread still waits for it.
    if (answer.kind === "error") pack.break();
    // If the compression failed, throw that error: it is the real cause.
    await pack.left();
    if (answer.kind === "done") return answer;
    if (answer.kind === "again") throw new WrongForecast();
    throw thrownBy(answer, answer.code === "FILE_SYSTEM" ? undefined : order.path);
  } finally {
    stopLooking();
    signal?.removeEventListener("abort", cancel);
  }
}
