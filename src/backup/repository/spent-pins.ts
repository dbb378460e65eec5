import { hasOpenLoss } from "../../repository/snapshots/snapshot.ts";
import { dayMs } from "../../time/duration.ts";
import type { LastBackup } from "./check-backup.ts";

/** As long as a safety hold, which keeps the same state. */
const pinMs = 30 * dayMs;

/**
 * Whether a stream's pins have expired. A pin protects a backup from before a loss or a restore. Without an expiry,
 * one undo would keep old messages past every retention policy. All pins expire together, because a pinned record
 * refers to the older pins. Pure.
 */
export function hasSpentPins({ entry, record }: LastBackup, now: string): boolean {
  const [newest] = record.before;
  if (newest === undefined || hasOpenLoss(entry)) return false;
  return Date.parse(now) - Date.parse(newest.restoredAt ?? newest.takenAt) > pinMs;
}
