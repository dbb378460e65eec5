// A replace, such as a point-in-time restore, discards messages on purpose, but earlier backups still contain them.
// A plan must not mistake that for data loss. Only a restore record counts as evidence, and never against an open loss.

import { unreleasedLosses } from "../../repository/losses/unreleased-losses.ts";
import { inEffect, type RestoreRecord, restoresSince } from "../../repository/restores/restore-records.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { EarlierStream } from "../../repository/snapshots/stream-record.ts";
import type { UsableBackup } from "../plan/plan-request.ts";

export const isLocalReplace = ({ action, isElsewhere }: RestoreRecord): boolean => action === "replace" && !isElsewhere;

/**
 * The time of a stream's last replace whose result is backed up. A backup sets `restoredAt` only if the server confirms
 * the restore. `restores`: those of the stream, oldest first.
 */
export function lastBackedUpReplace(
  predecessors: readonly EarlierStream[],
  restores: readonly RestoreRecord[],
): string | undefined {
  const isConfirmed = ({ at }: RestoreRecord): boolean =>
    predecessors.some(({ takenAt, restoredAt }) => restoredAt !== undefined && takenAt < at && at <= restoredAt);
  return restores.filter(isLocalReplace).findLast(isConfirmed)?.at;
}

/** The stream as a replace has left it since its last backup. Undefined if there was none, or a loss is still open. */
export function replacementSinceBackup(
  lastBackup: StreamEntry,
  safetyBackup: StreamEntry | undefined,
  restores: readonly RestoreRecord[],
): UsableBackup["replacedWith"] {
  const [restore, ...laterRestores] = inEffect(
    restoresSince(restores)(lastBackup).filter(({ isElsewhere }) => !isElsewhere),
  );
  if (restore?.action !== "replace" || restore.at <= lastBackup.takenAt) return undefined;
  // The operator asked for the latest backup, or has merged messages back in, so nothing should be missing.
  if (restore.isOfLatest || laterRestores.some(({ action }) => action === "merge")) return undefined;
  if (unreleasedLosses([lastBackup, safetyBackup ?? lastBackup], restores).length > 0) return undefined;
  const { messages, firstSequence = 0, lastSequence, firstTime = null, lastTime } = restore.after;
  return { messages, firstSeq: firstSequence, lastSeq: lastSequence, firstTime, lastTime };
}
