import { ignoring } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { readCheckpoints } from "../../repository/runs/checkpoint.ts";
import { keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { emptyReport, type LossReport } from "../plan/loss-report.ts";

/** The report of a stream that no backup has. `until`: when the restore began; RFC 3339. Pure. */
export const unsavedReport = (stream: string, until: string): LossReport => ({
  ...emptyReport,
  inNoBackup: [{ stream, from: null, until, messages: null, hasNoBackup: true }],
});

/**
 * The streams of an account whose first backup has begun and never finished. Empty if the repository does not answer,
 * because the restore is done.
 */
export async function unfinishedFirstBackups(repository: Repository, account: string, now: Date): Promise<string[]> {
  const checkpoints = (await readCheckpoints(repository, now, undefined).catch(ignoring())) ?? [];
  const begun = checkpoints
    .flatMap(({ progress }) => [...progress.entries, ...progress.parts])
    .filter((one) => one.account === account);
  const saved = begun.length > 0 ? await latestEntries(repository).catch(ignoring()) : undefined;
  return saved ? [...new Set(begun.filter((one) => !saved.has(keyOf(one))).map(({ stream }) => stream))] : [];
}
