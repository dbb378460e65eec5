import type { PipelineStep, World } from "../history.ts";
import { type Finding, idsOf, listIds } from "./stream-ledger.ts";

/** An input message that the worker has processed during the backup. */
export interface Job {
  readonly id: number;
  readonly sequence: number;
  /** One id for each output, in the order of publishing. The acknowledgement followed them. */
  readonly results: readonly number[];
}

/** A backup may end anywhere in a job, but what it has of one must have no gap. `before`: when the backup began. */
export function judgePipeline(
  { stream, consumer, outputs }: PipelineStep,
  jobs: readonly Job[],
  { before, restored }: { readonly before: World; readonly restored: World },
): Finding[] {
  const keys = [stream, ...outputs];
  const present = new Set(keys.flatMap((key) => idsOf(restored.get(key))));
  const input = restored.get(stream);
  const { backlog = [], inFlight = [] } = input?.consumers[consumer] ?? {};
  // A queue records a finished job by dropping it.
  const isQueue = !input?.config.includes('"retention":"limits"');
  const isFinished = ({ id, sequence }: Job): boolean =>
    present.has(id) ? ![...backlog, ...inFlight].includes(id) : isQueue && sequence <= (input?.lastSequence ?? 0);
  const isComplete = ({ results }: Job): boolean => results.every((id) => present.has(id));

  const processed = new Set(jobs.map(({ id }) => id));
  const waiting = before.get(stream)?.consumers[consumer]?.backlog.filter((id) => !processed.has(id)) ?? [];
  const older = keys.flatMap((key) => (key === stream && isQueue ? waiting : idsOf(before.get(key))));
  const lacking = older.filter((id) => !present.has(id));
  const skipped = jobs.filter((job) => isFinished(job) && !isComplete(job));
  const dangling = jobs.filter((job) => present.has(job.results.at(-1) as number) && !isComplete(job));
  const checks = [
    [5, "lost-input", "messages from before the backup were not restored", lacking],
    [1, "skipped-work", `${consumer} will not repeat jobs whose results are missing`, skipped.map(({ id }) => id)],
    [5, "missing-object", "results refer to objects that were not restored", dangling.map(({ id }) => id)],
  ] as const;
  return checks.flatMap(([invariant, code, text, ids]) =>
    ids.length > 0 ? { invariant, code, text: `${text}: ${listIds(ids)}` } : [],
  );
}
