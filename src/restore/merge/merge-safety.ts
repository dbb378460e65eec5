import { asRelightError, isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { ifWritable, listReports } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { readMergeReports, unfinishedMerges, writeMergeNotes } from "../../repository/restores/merge-notes.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import type { PlanInput, RestoreJob } from "../job/restore-job.ts";
import { HostJournal } from "../journal/host-journal.ts";
import { inDirectories } from "../journal/safety/in-directories.ts";
import { SafetyBackups } from "../journal/safety/safety-backups.ts";
import { type SwapSafety, safetyInRepository } from "../swap/swap-safety.ts";

/**
 * The repository for the safety backups and the journal of a job's merges. Undefined means that they go into
 * directories instead, in these cases:
 * - The job has no repository, or only a read-only view of it at an earlier time (`asOf`).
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

/** A dry run must not pass where the first write of the real run would fail. Throws STORE_DENIED, FILE_SYSTEM. */
export async function requireSafetyInDryRun({ choices, results }: RestoreJob, repository: Repository): Promise<void> {
  const needsSafety = results.some(({ status, plan }) => status === "planned" && plan.merge?.way !== "append");
  if (!needsSafety || choices.isReadOnly || choices.safetyDirectory !== undefined) return;
  await tryWriting(repository).catch((error: unknown) => {
    throw withReadOnlyHint(asRelightError(error));
  });
}

/** Stores do not report their permissions, so this writes an empty journal entry and deletes it. */
async function tryWriting(repository: Repository): Promise<void> {
  const { name } = await writeMergeNotes(repository, []);
  await repository.store.delete(name).catch(() => {});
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

/**
 * Suggests a safety directory after a denied write. It says that nothing was changed, so use it only before a swap.
 * Pure.
 */
export function withReadOnlyHint(error: RelightError): RelightError {
  if (!isRelightError(error, "STORE_DENIED", "FILE_SYSTEM")) return error;
  const hint = `If the repository is read-only, pass ${Flag.safetyDir} with a directory for the safety backup.`;
  return new RelightError(error.code, `${error.message}; nothing was changed`, {
    cause: error,
    context: error.context,
    hint,
  });
}
