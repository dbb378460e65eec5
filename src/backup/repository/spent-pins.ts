import { backupsBeforeLosses, type EarlierStream } from "../../repository/snapshots/stream-record.ts";
import { dayMs } from "../../time/duration.ts";
import type { LastBackup } from "./check-backup.ts";

/** As long as a safety hold, which keeps the same state. */
const pinMs = 30 * dayMs;

/**
 * Drops the pins that have expired. A pin protects a backup from before a loss or a restore. Without an expiry, one undo
 * would keep old messages past every retention policy.
 *
 * Each pin ends by its own age, and a later one does not extend it. The pin of an open loss stays. Pins end oldest
 * first, because the undo of a loss has to know how the stream was replaced after it. `pins`: newest first. Pure.
 */
export function withoutSpentPins(
  pins: readonly EarlierStream[],
  openLosses: readonly string[],
  now: string,
): readonly EarlierStream[] {
  const ofOpenLosses = backupsBeforeLosses({ beforeLosses: openLosses }, { before: pins }).map(({ record }) => record);
  const isInForce = ({ record, restoredAt, pinnedAt, takenAt }: EarlierStream): boolean =>
    ofOpenLosses.includes(record) || Date.parse(now) - Date.parse(restoredAt ?? pinnedAt ?? takenAt) <= pinMs;
  return pins.slice(0, pins.findLastIndex(isInForce) + 1);
}

/** Pure. */
export const hasSpentPins = ({ entry, record }: LastBackup, now: string): boolean =>
  withoutSpentPins(record.before, entry.beforeLosses ?? [], now).length < record.before.length;
