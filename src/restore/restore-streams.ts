import type { Session } from "../jetstream/session.ts";
import type { BackupSource } from "../source/backup-source.ts";
import { attachLeftSources } from "./copies/continue-copies.ts";
import { mergeWithBuckets } from "./merge/merge-with-buckets.ts";
import { PendingRestores } from "./pending/pending-restores.ts";
import { observeTarget } from "./plan/observe-target.ts";
import type { PreparedRestore } from "./plan/prepare-restore.ts";
import { inStages, runStage } from "./plan/schedule.ts";
import { planJob } from "./plan-job.ts";
import { RestoreLog } from "./restore-log.ts";
import { known, RestoreRun, type RunOptions, type StreamRestoreResult } from "./restore-run.ts";
import { Connections } from "./send/connections.ts";

export type { StreamRestoreResult };

export interface RestoreStreamsOptions extends RunOptions {
  /** They are closed when their streams are done. A merge takes several of one stream, oldest first. */
  readonly sources: readonly BackupSource[];
}

/** A large stream keeps both cores busy, and holds some 50 MiB while it is sent. */
const weights = { all: 8, large: 4 };
const largeBytes = 8 * 1024 * 1024;

/**
 * Restores streams. All are planned first, from their descriptions. Each is verified before its server creates it, and
 * is usable from then on. Each has its own result; a failure does not stop the others, a cancellation does.
 */
export async function restoreStreams(session: Session, options: RestoreStreamsOptions): Promise<StreamRestoreResult[]> {
  const { sources, signal, dryRun, journal } = options;
  await using opened = new AsyncDisposableStack();
  opened.defer(async () => void (await Promise.all(sources.map((source) => source.close()))));
  const pending = options.pending ?? (await PendingRestores.open(session.api));
  if (!dryRun) await journal?.cleanUp(session, pending);
  const seen = options.target ?? (await observeTarget(session));
  const target = dryRun ? seen : await attachLeftSources(session.api, seen);
  const log = options.sharedLog ?? opened.use(new RestoreLog(session, options));
  if (options.ifExists === "merge") return await mergeWithBuckets(session, { ...options, pending, target, log });
  const unplanned: StreamRestoreResult[] = [];
  const onFailure = (stream: string, thrown: unknown): void => {
    const error = known(thrown, signal);
    if (error.code === "CANCELLED") throw error;
    unplanned.push({ stream, status: "failed", error });
    options.onResult?.({ stream, status: "failed", error });
  };
  const planned = await planJob(session.api, sources, target, { ...options, pending, onFailure });
  const stages = inStages(
    planned.map((prepared) => ({
      prepared,
      config: prepared.plan.config,
      priority: options.priority?.(prepared.source) ?? 0,
      weight: weightOf(prepared, options.parallel),
    })),
  );
  const ordered = stages.flat().map(({ prepared }) => prepared);
  const run = new RestoreRun(session, ordered, {
    ...options,
    pending,
    log,
    connections: opened.use(new Connections(options.isPart ? session.api : undefined)),
  });
  if (!dryRun) await run.begin(target);
  for (const stage of stages) {
    await runStage(stage, dryRun ? 1 : (options.parallel ?? weights.all), ({ prepared }) => run.restore(prepared));
  }
  const results = [...unplanned, ...run.results];
  if (!dryRun) await journal?.end(results);
  return results;
}

function weightOf({ plan: { action, route }, facts }: PreparedRestore, parallel: number | undefined): number {
  if (action === "skip" || action === "refuse") return 1;
  // Putting a replaced stream back must find the room that it had. All three create and delete streams out of turn.
  if (action === "replace" || route === "by-message" || route === "through-mirror") return Number.POSITIVE_INFINITY;
  return parallel === undefined && facts.decodedBytes > largeBytes ? weights.large : 1;
}
