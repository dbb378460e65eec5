import type { BackupPoint, StreamEvent } from "../../server/api.ts";

/** The time of the last backup before a time. */
export const backupBefore = (backups: readonly BackupPoint[], time: string): string | undefined =>
  backups.findLast(({ at }) => at < time)?.at;

export const backupAfter = (backups: readonly BackupPoint[], time: string): string | undefined =>
  backups.find(({ at }) => at > time)?.at;

/** What each kind of event is called, and how bad it is. */
export const eventKinds = {
  purge: { name: "Purged", state: "late" },
  deleted: { name: "Messages deleted", state: "late" },
  "created-anew": { name: "Recreated", state: "wrong" },
  "went-back": { name: "Rolled back", state: "wrong" },
  vanished: { name: "Disappeared", state: "wrong" },
  differed: { name: "Backups repaired", state: "wrong" },
  failed: { name: "Not backed up", state: "wrong" },
  alarm: { name: "Alarm", state: "wrong" },
  "failed-drill": { name: "Failed drill", state: "wrong" },
  drill: { name: "Drill", state: "safe" },
  restored: { name: "Restored", state: "safe" },
} as const satisfies Readonly<Record<StreamEvent["kind"], unknown>>;
