import { hasOpenLoss } from "../../repository/snapshots/snapshot.ts";
import { dayMs } from "../../time/duration.ts";
import type { LastBackup } from "./check-backup.ts";

/** As long as a safety hold, which keeps the same state. */
const pinMs = 30 * dayMs;

/**
 * Whether a stream's pinned backups from before its losses and restores have served their time. Without an end, one undo
 * would keep a stream's old messages past every policy. They end together, because a pinned record names the older pins.
 * Pure.
 */
export function hasSpentPins({ entry, record }: LastBackup, now: string): boolean {
  const [newest] = record.before;
  if (newest === undefined || hasOpenLoss(entry)) return false;
  return Date.parse(now) - Date.parse(newest.restoredAt ?? newest.takenAt) > pinMs;
}
