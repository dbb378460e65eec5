import type { EventContext } from "../../system/context.ts";
import { awaitWatches } from "../plan/await-watches.ts";
import { joinFindings } from "../plan/fault.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { WorkerWatch } from "../plan/worker-watch.ts";
import type { StreamRestoreResult } from "./restore-result.ts";

/** Set while a result lacks what it has to say about workers. Pure. */
export const watchOf = (result: StreamRestoreResult | undefined): WorkerWatch | undefined =>
  result?.status === "restored" ? result.done.workers : undefined;

/** The result with what its watch has found. */
export async function withWorkersSeen(result: StreamRestoreResult): Promise<StreamRestoreResult> {
  if (result.status !== "restored" || !result.done.workers) return result;
  const { workers, ...done } = result.done;
  const found = joinFindings([done.outcome, await workers.findings]);
  return { ...result, done: { ...done, outcome: { ...done.outcome, ...found } } };
}

/** Passes a result on at once, or else as soon as its watch has ended. */
export function whenWorkersSeen(result: StreamRestoreResult, tell: (result: StreamRestoreResult) => void): void {
  if (watchOf(result)) void withWorkersSeen(result).then(tell);
  else tell(result);
}

/**
 * Completes results with what became of their workers and replicas. Each watch has run since its stream was opened, so the
 * waits do not add up. Call it last, when all is recorded. A cancellation only ends the wait. Never throws.
 */
export async function awaitWorkers(
  context: EventContext<StreamRestoreEvent>,
  results: readonly StreamRestoreResult[],
): Promise<StreamRestoreResult[]> {
  const watched = results.flatMap((result) => {
    const watch = watchOf(result);
    return watch ? [{ stream: result.stream, watch }] : [];
  });
  await awaitWatches(context, watched);
  return await Promise.all(results.map(withWorkersSeen));
}
