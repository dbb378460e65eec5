import { listReports } from "../reports/reports.ts";
import { readMergeReports, repairedMerges, unfinishedMerges } from "../restores/merge-notes.ts";
import { readRestores, restoresSince } from "../restores/restore-records.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { latestEntries } from "../snapshots/latest-entries.ts";
import { mayHaveLoss, type StreamEntry, timeOf } from "../snapshots/snapshot.ts";

/**
 * Returns a test for whether a safety snapshot may have the only copy of a stream ("ACCOUNT/STREAM"), because the restore
 * that saved it has not finished. Throws the store's errors.
 *
 * A merge lists what it has saved in its note. A replacement has no note in the repository: until it is recorded, or a
 * backup sees the stream again, the saved state is the stream's last entry. If that backup finds a loss, the loss keeps it.
 */
export async function readUnfinishedRestores(
  catalogue: Catalogue,
): Promise<(key: string, snapshot: string) => boolean> {
  const reports = await listReports(catalogue);
  const [mergeReports, restores, latest] = await Promise.all([
    readMergeReports(catalogue, reports),
    readRestores(catalogue, { reports }),
    latestEntries(catalogue),
  ]);
  const unfinished = unfinishedMerges(mergeReports, restores);
  const repaired = repairedMerges(mergeReports, restores);
  const restoresAfter = restoresSince(restores);
  return (key, snapshot) => {
    const isSavedByThen = ({ takenAt }: StreamEntry): boolean => Date.parse(takenAt) <= Number(timeOf(snapshot));
    const last = latest.get(key);
    if (last?.isSafety && isSavedByThen(last) && restoresAfter(last).length === 0) return true;
    // A merge also counts as repaired if an application has created the stream again, without the saved messages.
    const merge = unfinished.get(key) ?? (last && mayHaveLoss(last) ? repaired.get(key) : undefined);
    return merge?.saved.some(isSavedByThen) ?? false;
  };
}
