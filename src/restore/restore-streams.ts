import { RelightError } from "../errors.ts";
import { SessionsByIdentity } from "../jetstream/accounts/sessions-by-identity.ts";
import type { Session } from "../jetstream/session.ts";
import { recordOperation } from "../repository/history/operation.ts";
import type { BackupSource } from "../source/backup-source.ts";
import { ResourceStack } from "../system/resource-stack.ts";
import { withStarts } from "./choose/choose-starts.ts";
import { findLeftovers } from "./create/find-leftovers.ts";
import { planRestores } from "./create/plan-restores.ts";
import { refuseNotLoaded } from "./create/refuse-not-loaded.ts";
import { auditFailedAttempt, auditResults } from "./job/audit-results.ts";
import { type PlanInput, RestoreJob, type Work } from "./job/restore-job.ts";
import type { StreamRestoreResult } from "./job/restore-result.ts";
import type { RunOptions } from "./job/run-options.ts";
import { withDurabilityWatch } from "./job/with-durability-watch.ts";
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
  /** Each is closed when its stream is done. A merge takes several backups of one stream, oldest first. */
  readonly sources: readonly BackupSource[];
}

/**
 * Restores streams into one account. All streams are planned first, from their metadata. Each backup is verified
 * before the server creates its stream, and the stream is usable from then on. A failure affects only its own stream,
 * but a cancellation stops all of them. It does not wait for the workers (the client applications that consume a
 * replaced or merged stream) or for the replicas: the caller must keep the session open and call `awaitWorkers`.
 *
 * Throws USAGE, ACCOUNT_MISMATCH, LOCKED, CANCELLED and repository errors, before any stream is changed.
 */
export function restoreWithoutWaiting(
  session: Session,
  request: RestoreStreamsOptions,
): Promise<StreamRestoreResult[]> {
  return recordOperation({ kind: "restore" }, () => restoreStreams(session, inTargetSite(request)));
}

async function restoreStreams(session: Session, options: RestoreStreamsOptions): Promise<StreamRestoreResult[]> {
  await using resources = new ResourceStack();
  resources.defer(() => closeAll(options.sources));
  const job = resources.use(new RestoreJob(session, options));

  await checkTargetAccounts(job, options.sources);
  // Lock before reading any journal. Otherwise a running restore would look like an interrupted one.
  const names = namesOnServer(options);
  await job.lock?.take(names);

  try {
    const planInput = await readPlanInput(job, options, resources);
    const plannedWork = await planWork(job, planInput, names);
    await requireConfirmation(plannedWork, options);
    for (const work of plannedWork) {
      await job.run(withDurabilityWatch(withMqttCheck(job, planInput.target.clustered, work)));
    }
  } catch (error) {
    await auditFailedAttempt(job, names, error);
    throw error;
  }
  const results = job.reportedResults;
  await auditResults(job, results);
  return results;
}

/** Reads the journals and the account, and drops the sources that must not be restored. The names must be locked. */
async function readPlanInput(
  job: RestoreJob,
  options: RestoreStreamsOptions,
  resources: ResourceStack,
): Promise<PlanInput> {
  const { session } = job;
  const { sources, choices, shared = {} } = options;
  const pending = shared.pending ?? (await PendingRestores.open(session.api));
  if (!choices.dryRun) await job.journal?.settle(session);

  // Read the backups before the streams. Compared with a later backup, a stream would seem to have lost messages.
  const knownBackups = choices.dryRun ? undefined : await readKnownBackups(job, sources);
  const observed = shared.target ?? (await observeTarget(session));

  const otherAccounts = resources.use(new SessionsByIdentity(job.context, options.logins));
  const { resolved, elsewhere } = await locateStreams(job, {
    sources,
    observed,
    elsewhere: shared.elsewhere,
    otherAccounts,
  });
  job.externalCopies = elsewhere?.copies ?? [];
  options.onTargets?.([...resolved.values()]);

  // An interrupted restore may have left streams detached from their sources.
  const repaired = choices.dryRun ? observed : await attachLeftSources(session.api, observed);
  const target = { ...repaired, resolved };
  job.review = knownBackups && new LossCheck(job, knownBackups, target);

  const trimmedSources = await withStarts(sources, target, { ...choices, signal: options.signal });
  resources.defer(() => closeAll(trimmedSources));
  const allowedSources = await refuseNotLoaded(job, { sources: trimmedSources, pending, target });
  const sourcesToPlan = await settleMqtt(job, { sources: allowedSources, pending, target });
  return { sources: sourcesToPlan, pending, target, elsewhere };
}

async function planWork(job: RestoreJob, planInput: PlanInput, names: readonly string[]): Promise<readonly Work[]> {
  if (job.choices.ifExists === "merge") return await planMerges(job, planInput);
  const target = await findLeftovers(job, planInput, names);
  return [await planRestores(job, { ...planInput, target })];
}

async function requireConfirmation(plannedWork: readonly Work[], { agree }: RunOptions): Promise<void> {
  const plansToConfirm = plannedWork.flatMap((work) => work.asked);
  if (plansToConfirm.length === 0 || !agree) return;
  if (!(await agree(plansToConfirm))) throw new RelightError("CANCELLED", "cancelled, nothing was changed");
}

async function closeAll(sources: readonly BackupSource[]): Promise<void> {
  await Promise.all(sources.map((source) => source.close()));
}

/**
 * In a restore across sites, the sources still read the site of the backups. Records and safety snapshots describe the
 * target servers, so they are written to the target site.
 */
function inTargetSite(options: RestoreStreamsOptions): RestoreStreamsOptions {
  const { repository } = options;
  if (!repository || repository.target === repository) return options;
  return {
    ...options,
    repository: repository.target,
    fromSite: repository.site?.id,
    fromSiteName: repository.site?.name,
  };
}

/** The names of the restored streams. A side-by-side restore chooses its names later, in the plan. */
function namesOnServer({ sources, choices: { as, config, ifExists } }: RestoreStreamsOptions): readonly string[] {
  if (as !== undefined) return [as];
  if (ifExists === "side-by-side") return [];
  return config ? [config.name] : sources.map(({ stream }) => stream);
}
