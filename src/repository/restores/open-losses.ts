import { keyOf } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { inEffect, type RestoreRecord } from "./restore-records.ts";

type LastBackup = Pick<StreamEntry, "account" | "stream" | "takenAt" | "vanishedAt" | "isRestart" | "beforeLosses"> &
  Partial<Pick<StreamEntry, "record">>;

/**
 * The losses of a stream that are open, newest first, each by the time of the last backup before it. A loss begins when
 * a backup finds it, or when a restore finds that the server lacks data of the last backup. It ends when a restore finds
 * that nothing is missing. Backups, restores and the status all ask here.
 *
 * `restores`: the restores since `last`, oldest first. Released losses are removed when both are read. Pure.
 */
export function openLosses(last: LastBackup, restores: readonly RestoreRecord[]): readonly string[] {
  const { takenAt, vanishedAt, isRestart, beforeLosses = [] } = last;
  const open = new Set(vanishedAt === null || isRestart ? beforeLosses : [takenAt, ...beforeLosses]);
  for (const restore of inEffect(restores.filter((one) => keyOf(one) === keyOf(last) && !one.isElsewhere))) {
    for (const time of restore.undoes) open.delete(time);
    if (!isRestart && leavesOut(restore, last)) open.add(takenAt);
  }
  return [...open].sort().reverse();
}

/** A follower goes on adding to a backup, so the restore may have compared another state of it. */
function leavesOut({ compared = [] }: RestoreRecord, { takenAt, record }: LastBackup): boolean {
  const since = record?.followed?.since ?? takenAt;
  return compared.some(({ backups, missing }) => missing !== 0 && backups.some((time) => time >= since));
}
