import { keyOf } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { inEffect, type RestoreRecord } from "./restore-records.ts";

type LastBackup = Pick<StreamEntry, "account" | "stream" | "takenAt" | "vanishedAt" | "isRestart" | "beforeLosses"> &
  Partial<Pick<StreamEntry, "record">>;

/**
 * Returns a stream's open losses, newest first. A loss is identified by the time of the last backup before it. Backups,
 * restores and the status all use this function. Pure.
 *
 * A loss opens when a backup detects it, or when a restore finds that the server lacks data of the last backup. It closes
 * when a restore finds nothing missing. Released losses were already removed when the arguments were read.
 *
 * `restores`: the restores since `last`, oldest first.
 */
export function openLosses(last: LastBackup, restores: readonly RestoreRecord[]): readonly string[] {
  const { takenAt, vanishedAt, isRestart, beforeLosses = [] } = last;
  const losses = new Set(beforeLosses);
  // A memory stream is expected to disappear with a server restart.
  const wasDeleted = vanishedAt !== null && !isRestart;
  if (wasDeleted) losses.add(takenAt);

  const restoresOfStream = restores.filter((restore) => keyOf(restore) === keyOf(last) && !restore.isElsewhere);
  for (const restore of inEffect(restoresOfStream)) {
    for (const backupTime of restore.undoes) losses.delete(backupTime);
    if (!isRestart && leftDataMissing(restore, last)) losses.add(takenAt);
  }
  return [...losses].sort().reverse();
}

/** Whether data of the last backup was missing after the restore. An unknown count (null) counts as missing. */
function leftDataMissing({ compared = [] }: RestoreRecord, { takenAt, record }: LastBackup): boolean {
  // Continuous backup adds states to a base backup, and the restore may have compared any of them.
  const baseTime = record?.followed?.since ?? takenAt;
  return compared.some(({ backups, missing }) => missing !== 0 && backups.some((time) => time >= baseTime));
}
