import { joinWatches, takeWatches } from "../plan/worker-watch.ts";
import type { Work } from "./restore-job.ts";
import type { StreamRestoreResult } from "./restore-result.ts";

/** Moves the provisional faults of each result into its watch, so that the result is reported when the wait has ended. */
export const withDurabilityWatch = (work: Work): Work => ({
  asked: work.asked,
  capacity: work.capacity,
  begin: async () => (await work.begin()).map((task) => ({ ...task, run: async () => watched(await task.run()) })),
  end: () => work.end(),
});

function watched(result: StreamRestoreResult | undefined): StreamRestoreResult | undefined {
  if (result?.status !== "restored") return result;
  const { outcome, workers } = result.done;
  const { faults, watches } = takeWatches(outcome.faults ?? []);
  if (watches.length === 0) return result;
  const watch = joinWatches(workers ? [workers, ...watches] : watches);
  return { ...result, done: { ...result.done, outcome: { ...outcome, faults }, workers: watch } };
}
