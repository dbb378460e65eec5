import { ifWritable, listReports } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { readMergeReports, unfinishedMerges } from "../../repository/restores/merge-notes.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import type { PlanInput, RestoreJob } from "../job/restore-job.ts";
import { HostJournal } from "../journal/host-journal.ts";
import { inDirectories } from "../journal/safety/in-directories.ts";
import { requireWritable, tryWriting } from "../journal/safety/require-writable.ts";
import { SafetyBackups } from "../journal/safety/safety-backups.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import { type SwapSafety, safetyInRepository } from "../swap/swap-safety.ts";

/**
 * The repository for the safety backups and the journal of a job's merges. Undefined means that they go into
 * directories instead, in these cases:
 * - The job has no repository, or only a read-only view of it at an earlier time (`asOf`). The operator must name a
 *   directory for the latter.
 * - The repository rejects writes, the operator has named a directory, and no interrupted merge depends on it.
 *
 * Throws the repository's read errors.
 */
export async function safetyRepository(
  { options: { repository }, choices }: RestoreJob,
  { sources }: PlanInput,
): Promise<Repository | undefined> {
  const { safetyDirectory, dryRun } = choices;
  if (!repository || repository.store.asOf) return undefined;
  const mayFallBack = safetyDirectory !== undefined && !dryRun;
  if (!mayFallBack) return repository;
  const isWritable = await ifWritable(tryWriting(repository));
  if (isWritable) return repository;
  // Only the repository's journal knows what an interrupted merge has saved, so that merge must resume there.
  return (await hasInterruptedMerge(repository, sources)) ? repository : undefined;
}

async function hasInterruptedMerge(repository: Repository, sources: PlanInput["sources"]): Promise<boolean> {
  const reports = await listReports(repository);
  const notes = unfinishedMerges(
    await readMergeReports(repository, reports),
    await readRestores(repository, { reports }),
  );
  return [...notes.values()].some(({ stream }) => sources.some((source) => source.stream === stream));
}

/**
 * Refuses the plans if they need a safety backup that has nowhere to go. `asked`: the plans of a real run. Throws
 * STORE_DENIED, FILE_SYSTEM.
 */
export async function requireSafetyLocation(job: RestoreJob, asked: readonly RestorePlan[]): Promise<void> {
  const { choices, results, options } = job;
  const { repository } = options;
  if (!repository || job.mergeSafety || choices.safetyDirectory !== undefined) return;
  const planned = results.flatMap((result) => (result.status === "planned" ? result.plan : []));
  const swaps = [...asked, ...planned].filter(({ merge }) => merge?.way !== "append");
  // A real run starts with a write to the journal, so only a dry run needs the test. A view of an earlier time has
  // its journal on this host, and can still restore a missing stream.
  const needsTest = repository.store.asOf
    ? swaps.some(({ merge }) => merge?.found !== "missing")
    : swaps.length > 0 && choices.dryRun && !choices.isReadOnly;
  if (needsTest) await requireWritable(repository);
}

/**
 * Opens the journal and the location for safety backups. It prefers those that the job's caller has supplied, then the
 * repository, and then directories with a journal on this host. Throws the repository's read errors.
 */
export async function mergeSafety(
  job: RestoreJob,
  input: PlanInput,
  repository: Repository | undefined,
): Promise<SwapSafety> {
  const { session, place, options } = job;
  const { tool } = options;
  if (job.mergeSafety) return job.mergeSafety;
  if (repository) return await safetyInRepository(session, repository, tool);
  const safety = new SafetyBackups([inDirectories(session, { tool, place })]);
  return { journal: new HostJournal(input.pending), safety };
}
