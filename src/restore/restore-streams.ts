import { RelightError } from "../errors.ts";
import { SessionsByIdentity } from "../jetstream/accounts/sessions-by-identity.ts";
import type { Session } from "../jetstream/session.ts";
import type { BackupSource } from "../source/backup-source.ts";
import { ResourceStack } from "../system/resource-stack.ts";
import { withStarts } from "./choose/choose-starts.ts";
import { findLeftovers } from "./create/find-leftovers.ts";
import { planRestores } from "./create/plan-restores.ts";
import { refuseNotLoaded } from "./create/refuse-not-loaded.ts";
import { awaitWorkers, whenWorkersSeen } from "./job/await-workers.ts";
import { RestoreJob } from "./job/restore-job.ts";
import type { StreamRestoreResult } from "./job/restore-result.ts";
import type { RunOptions } from "./job/run-options.ts";
import { PendingRestores } from "./journal/pending/pending-restores.ts";
import { readKnownBackups } from "./losses/find-losses.ts";
import { LossCheck } from "./losses/loss-check.ts";
import { planMerges } from "./merge/plan-merges.ts";
import { settleMqtt } from "./mqtt/settle-mqtt.ts";
import { withMqttCheck } from "./mqtt/with-mqtt-check.ts";
import { observeTarget } from "./plan/observe-target.ts";
import { attachLeftSources } from "./send/copies/continue-copies.ts";
import { locateStreams } from "./target/locate-streams.ts";
import { checkTargetAccounts } from "./target/observe-targets.ts";

export type { StreamRestoreResult };

export interface RestoreStreamsOptions extends RunOptions {
  /** They are closed when their streams are done. A merge takes several of one stream, oldest first. */
  readonly sources: readonly BackupSource[];
}

/**
 * Restores streams. All are planned first, from their descriptions. Each is verified before its server creates it, and
 * is usable from then on. Each has its own result; a failure does not stop the others, a cancellation does. It ends
 * when the workers of swapped streams are back.
 *
 * Throws USAGE, ACCOUNT_MISMATCH, LOCKED, CANCELLED, and the errors of the repository, before any stream is touched.
 */
export async function restoreStreams(session: Session, options: RestoreStreamsOptions): Promise<StreamRestoreResult[]> {
  const onResult = (result: StreamRestoreResult): void => whenWorkersSeen(result, (seen) => options.onResult?.(seen));
  return await awaitWorkers(options, await restoreWithoutWaiting(session, { ...options, onResult }));
}

/**
 * {@link restoreStreams} for a caller that has more to do. That one keeps the session open, and ends with `awaitWorkers`.
 * Until then the results say nothing about workers, nor do those that `onResult` gets.
 */
export async function restoreWithoutWaiting(
  session: Session,
  given: RestoreStreamsOptions,
): Promise<StreamRestoreResult[]> {
  const options = inTargetSite(given);
  const { sources, choices, shared = {}, agree } = options;
  await using opened = new ResourceStack();
  opened.defer(async () => void (await Promise.all(sources.map((source) => source.close()))));
  const job = opened.use(new RestoreJob(session, options));
  await checkTargetAccounts(job, sources);
  // Before the notes are read: those of a restore that still runs are no sign of a kill.
  const names = namesOnServer(options);
  await job.lock?.take(names);
  const pending = shared.pending ?? (await PendingRestores.open(session.api));
  if (!choices.dryRun) await job.journal?.settle(session);
  // Before the streams are looked at: against a later backup, they would seem to have gone back.
  const backups = choices.dryRun ? undefined : await readKnownBackups(job, sources);
  const seen = shared.target ?? (await observeTarget(session));
  const otherAccounts = opened.use(new SessionsByIdentity(job.context, options.logins));
  const located = { sources, observed: seen, elsewhere: shared.elsewhere, otherAccounts };
  const { resolved, elsewhere } = await locateStreams(job, located);
  job.externalCopies = elsewhere?.copies ?? [];
  options.onTargets?.([...resolved.values()]);
  const target = { ...(choices.dryRun ? seen : await attachLeftSources(session.api, seen)), resolved };
  job.review = backups && new LossCheck(job, backups, target);
  const started = await withStarts(sources, target, { ...choices, signal: options.signal });
  opened.defer(async () => void (await Promise.all(started.map((source) => source.close()))));
  const allowed = await refuseNotLoaded(job, { sources: started, pending, target });
  const ground = { sources: await settleMqtt(job, { sources: allowed, pending, target }), pending, target, elsewhere };

  const works =
    choices.ifExists === "merge"
      ? await planMerges(job, ground)
      : [await planRestores(job, { ...ground, target: await findLeftovers(job, ground, names) })];
  const asked = works.flatMap((work) => work.asked);
  if (asked.length > 0 && agree && !(await agree(asked)))
    throw new RelightError("CANCELLED", "cancelled, nothing was changed");
  for (const work of works) await job.run(withMqttCheck(job, target.clustered, work));
  return job.reportedResults;
}

/** Sources read their own site. All that a restore keeps is about the servers, and so belongs to theirs. */
function inTargetSite(options: RestoreStreamsOptions): RestoreStreamsOptions {
  const { repository } = options;
  if (!repository || repository.target === repository) return options;
  return { ...options, repository: repository.target, fromSite: repository.site?.id };
}

/** The names that the streams get, as far as they are known before the plan. */
function namesOnServer({ sources, choices: { as, config, ifExists } }: RestoreStreamsOptions): readonly string[] {
  if (as !== undefined) return [as];
  if (ifExists === "side-by-side") return [];
  return config ? [config.name] : sources.map(({ stream }) => stream);
}
