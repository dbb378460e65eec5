import { ignoring, RelightError } from "../../errors.ts";
import { subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { accountName } from "../../jetstream/accounts/account-name.ts";
import { type MergeNote, readMergeReports, unfinishedMerges } from "../../repository/restores/merge-notes.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";

/** Those of the job's account. Empty if the notes cannot be read, which must not stop a restore. */
export async function readUnfinishedMerges({
  session,
  options: { repository },
}: RestoreJob): Promise<readonly MergeNote[]> {
  const reports = repository && (await readMergeReports(repository).catch(ignoring()));
  if (!repository || !reports?.length) return [];
  const [account, restores] = await Promise.all([accountName(session.api), readRestores(repository).catch(ignoring())]);
  return restores ? [...unfinishedMerges(reports, restores).values()].filter((note) => note.account === account) : [];
}

/**
 * Refuses a creation that would spoil a killed merge. A restore of the same stream would end that merge without its
 * saved messages. A copy with the stream's subjects would get the publishers' messages. Pure.
 */
export function conflictWithMerges(
  { source, plan: { action, stream, config } }: PreparedRestore,
  notes: readonly MergeNote[],
): RelightError | undefined {
  if (action !== "create") return undefined;
  const overlapsNewStream = (subject: string) =>
    config.subjects?.some((newSubject) => subjectsOverlap(newSubject, subject));
  const note = notes.find((merge) => {
    if (merge.stream === stream) return merge.saved.some(({ messages }) => messages > 0);
    return merge.stream === source.stream && merge.config.subjects?.some(overlapsNewStream);
  });
  if (!note) return undefined;
  const reason =
    note.stream === stream
      ? "with saved messages that may be missing from this backup"
      : `and restoring "${stream}" would take over its subjects`;
  return new RelightError("RESTORE_REFUSED", `"${note.stream}" has an unfinished undo or merge ${reason}`, {
    context: { stream },
    hint: `Finish the undo or merge first: ${shellCommand`relight undo ${note.stream}`}`,
  });
}
