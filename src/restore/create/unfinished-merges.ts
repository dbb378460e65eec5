import { ignoring, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { accountName } from "../../jetstream/accounts/account-name.ts";
import { readMergeReports, unfinishedMerges } from "../../repository/restores/merge-notes.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import type { RestoreJob } from "../job/restore-job.ts";

/**
 * The streams that a killed merge has saved with messages. The record of any restore ends that merge, and nothing would
 * report those messages as missing. Empty if the notes cannot be read, which must not stop a restore.
 */
export async function savedByKilledMerges({ session, options }: RestoreJob): Promise<ReadonlySet<string>> {
  const repository = (options.repository ?? options.recordIn)?.target;
  const reports = repository && (await readMergeReports(repository).catch(ignoring()));
  if (!repository || !reports?.length) return new Set();
  const [account, restores] = await Promise.all([accountName(session.api), readRestores(repository).catch(ignoring())]);
  const notes = restores ? [...unfinishedMerges(reports, restores).values()] : [];
  const own = notes.filter((note) => note.account === account && note.saved.some(({ messages }) => messages > 0));
  return new Set(own.map(({ stream }) => stream));
}

export const mergeUnfinished = (stream: string): RelightError =>
  new RelightError(
    "RESTORE_REFUSED",
    `"${stream}" is in the middle of an undo or merge, which has saved messages that this backup may lack`,
    {
      context: { stream },
      hint: `To do without them, pass ${Flag.ifExists} replace. To keep them, run: ${shellCommand`relight undo ${stream}`}`,
    },
  );
