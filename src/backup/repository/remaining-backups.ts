import { backupsUpTo, type StreamName } from "../../repository/snapshots/kept-backups.ts";
import { unlessOutOfReach } from "../../repository/snapshots/latest-entries.ts";
import type { MissedRange } from "../../repository/snapshots/missed-range.ts";
import { isOtherBranch, type StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { StoreContext } from "./store-context.ts";

/** The streams of a run share one listing of the snapshots. */
const listings = new WeakMap<StoreContext["run"], ReturnType<StoreContext["repository"]["snapshots"]>>();

/**
 * Whether retention has left a backup or a log that can have messages from `first` on. With `current`, an older backup
 * counts only if its sequences mean the same messages. Throws the store's errors.
 */
export async function hasBackupWith(
  { repository, run }: StoreContext,
  stream: StreamName,
  range: Pick<MissedRange, "first" | "backupAt" | "seenAt">,
  current?: StreamRecord,
): Promise<boolean> {
  const listing = listings.getOrInsertComputed(run, () => repository.snapshots());
  const { value: backup } = await backupsUpTo(repository, stream, range, listing).next();
  if (!backup) return false;
  if (current && backup.takenAt !== range.backupAt) {
    const older = await repository.readRecord(backup.record).catch(unlessOutOfReach);
    if (older && isOtherBranch(older, current)) return false;
  }
  if (backup.lastSequence >= range.first) return true;
  return backup.takenAt === range.backupAt && Number(await repository.log.begins()) < Date.parse(range.seenAt);
}
