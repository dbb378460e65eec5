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
 * The repository that takes the safety backups of a job's merges. Undefined: they go into directories, because there is
 * none, or it cannot be written and the user has named a directory. Throws the repository's read errors.
 */
export async function safetyRepository(
  { options: { repository }, choices }: RestoreJob,
  { sources }: PlanInput,
): Promise<Repository | undefined> {
  const { safetyDirectory, dryRun } = choices;
  if (!repository || repository.store.asOf) return undefined;
  if (safetyDirectory === undefined || dryRun || (await ifWritable(tryWriting(repository)))) return repository;
  const reports = await listReports(repository);
  const notes = unfinishedMerges(
    await readMergeReports(repository, reports),
    await readRestores(repository, { reports }),
  );
  // Only the repository's journal knows what such a merge has saved.
  const isBegun = [...notes.values()].some(({ stream }) => sources.some((source) => source.stream === stream));
  return isBegun ? repository : undefined;
}

/** A dry run must not pass where the first write of the real run would fail. Throws STORE_DENIED, FILE_SYSTEM. */
export async function requireSafetyInDryRun({ choices, results }: RestoreJob, repository: Repository): Promise<void> {
  const needsSafety = results.some(({ status, plan }) => status === "planned" && plan.merge?.way !== "append");
  if (!needsSafety || choices.isReadOnly || choices.safetyDirectory !== undefined) return;
  await tryWriting(repository).catch((error: unknown) => {
    throw withReadOnlyHint(asRelightError(error));
  });
}

/** No store tells its permissions, so this writes an empty note and deletes it. */
async function tryWriting(repository: Repository): Promise<void> {
  const { name } = await writeMergeNotes(repository, []);
  await repository.store.delete(name).catch(() => {});
}

/** In the repository, or else in directories with their notes on this host. Throws the repository's read errors. */
export async function mergeSafety(
  job: RestoreJob,
  ground: PlanInput,
  repository: Repository | undefined,
): Promise<SwapSafety> {
  const { session, place, options } = job;
  const { tool } = options;
  if (job.mergeSafety) return job.mergeSafety;
  if (repository) return await safetyInRepository(session, repository, tool);
  const safety = new SafetyBackups([inDirectories(session, { tool, place })]);
  return { journal: new HostJournal(ground.pending), safety };
}

/** For the first write of a merge. Pure. */
export function withReadOnlyHint(error: RelightError): RelightError {
  if (!isRelightError(error, "STORE_DENIED", "FILE_SYSTEM")) return error;
  const hint = `If the repository is read-only, pass ${Flag.safetyDir} with a directory for the safety backup.`;
  return new RelightError(error.code, `${error.message}; nothing was changed`, {
    cause: error,
    context: error.context,
    hint,
  });
}
