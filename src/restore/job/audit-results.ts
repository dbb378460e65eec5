// What the audit log needs beside the records of the restored streams.
import { isRelightError } from "../../errors.ts";
import { currentOperation } from "../../repository/history/operation.ts";
import type { RestoreJob } from "./restore-job.ts";
import type { StreamRestoreResult } from "./restore-result.ts";

/** Adds the streams that have failed, or have lost messages for good. Refusals alone make no entry. */
export async function auditResults(
  { choices, log }: RestoreJob,
  results: readonly StreamRestoreResult[],
): Promise<void> {
  if (choices.dryRun || results.every(({ status }) => status !== "restored" && status !== "failed")) return;
  const changes = results.flatMap((result) => {
    const { stream, status, lossReport } = result;
    if ("error" in result) return { stream, text: `${status} (${result.error.code})` };
    return status === "restored" && lossReport?.inNoBackup.length
      ? { stream, text: "some messages may be unrecoverable" }
      : [];
  });
  if (log.targetRepository && results.some((result) => "error" in result)) currentOperation()?.markIncomplete();
  await log.audit(changes);
}

/** A restore that somebody has tried belongs in the log, even if it failed before its first change. */
export async function auditFailedAttempt(
  { choices, log }: RestoreJob,
  streams: readonly string[],
  error: unknown,
): Promise<void> {
  if (choices.dryRun || !isRelightError(error, "PERMISSION_DENIED", "REPOSITORY_DAMAGED", "OBJECT_MISSING")) return;
  await log.audit(streams.map((stream) => ({ stream })));
}
