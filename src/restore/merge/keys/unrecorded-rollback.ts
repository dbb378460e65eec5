import { timeText } from "../../../text/text.ts";
import type { Refusal } from "../../plan/restore-plan.ts";
import type { KeysSituation } from "./keys-situation.ts";

export interface RollbackFindings {
  readonly refusals: readonly Refusal[];
  readonly warnings: readonly string[];
}

const noFindings: RollbackFindings = { refusals: [], warnings: [] };

/**
 * Checks a point in time against a rollback that has no record, such as a restore by the `nats` CLI or the return of an
 * old disk. After that, the last backup has values that the bucket no longer had.
 *
 * A rollback leaves no time of its own. A write that reuses a sequence of the backup is an upper bound, so a point in
 * time after such a write is refused. An earlier one may be on either side of the rollback. Pure.
 */
export function checkUnrecordedRollback({ to, revision, isForeign, backups, live }: KeysSituation): RollbackFindings {
  if (!to || revision || isForeign) return noFindings;
  const base = backups.findLast(({ origin }) => !origin.isAfterLoss && !origin.isAfterMoment);
  const { takenAt, restoredThrough, isOfMoment, lastSequence = 0 } = base?.origin ?? {};
  const isOlderThanMoment = takenAt !== undefined && Date.parse(takenAt) < to.getTime();
  if (!base || !isOlderThanMoment || restoredThrough !== undefined || isOfMoment) return noFindings;

  const laterStates = [...backups, live].filter(({ origin }) => origin.backupEnd === lastSequence);
  // An empty backup has no value that could be outdated.
  const lastWrite = base.timeAtBackupEnd;
  if (lastWrite === 0n) return noFindings;
  const backup = `the backup of ${timeText(takenAt)}`;
  if (laterStates.some(({ timeAtBackupEndByMoment }) => timeAtBackupEndByMoment > lastWrite)) {
    const text = `the bucket was rolled back or recreated between ${backup} and the specified time, so its state at that time is unknown`;
    const hint = `To restore the values from before that, specify the time ${takenAt}. For a later state, specify the time of a later backup.`;
    return { refusals: [{ code: "rolled-back", text, hint }], warnings: [] };
  }
  const hasGoneBack = laterStates.some(
    ({ origin, timeAtBackupEnd }) =>
      origin.since === undefined && (origin.lastSequence < lastSequence || timeAtBackupEnd > lastWrite),
  );
  const warning = `the bucket was rolled back or recreated at an unknown time after ${backup}. The plan assumes that this happened after the specified time`;
  return hasGoneBack ? { refusals: [], warnings: [warning] } : noFindings;
}
