import { backupsUpTo } from "../../repository/snapshots/kept-backups.ts";
import type { MissedRange } from "../../repository/snapshots/missed-range.ts";
import { hasSameSequences } from "../../repository/snapshots/same-sequences.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StoreContext } from "./store-context.ts";

/** The streams of a run share one listing of the snapshots. */
const listings = new WeakMap<StoreContext["run"], ReturnType<StoreContext["repository"]["snapshots"]>>();

/** Whether retention has left a backup or a log that can have messages from `first` on. Throws the store's errors. */
export async function hasBackupWith(
  { repository, run }: StoreContext,
  last: StreamEntry,
  range: Pick<MissedRange, "first" | "backupAt" | "seenAt">,
): Promise<boolean> {
  const listing = listings.getOrInsertComputed(run, () => repository.snapshots());
  const { value: backup } = await backupsUpTo(repository, last, range, listing).next();
  if (!backup || !(await hasSameSequences(repository, backup, { ...range, last }))) return false;
  if (backup.lastSequence >= range.first) return true;
  return backup.takenAt === range.backupAt && Number(await repository.log.begins()) < Date.parse(range.seenAt);
}
