import { keyOf } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import type { RestoreRecord, TailOfBackup } from "./restore-records.ts";

/** A partial restore of a backup's newest messages (the "tail"). The older ones (the "history") remain an open loss. */
export interface RestoredTail extends TailOfBackup, Pick<StreamEntry, "account" | "stream"> {
  /** When the restore was recorded; RFC 3339. */
  readonly at: string;
  /** The times of the backup. */
  readonly backups: readonly string[];
  /** How many messages were left out. Null: unknown. */
  readonly missing: number | null;
}

/** By "ACCOUNT/STREAM". Only the last partial restore of each backup counts. `restores`: oldest first. Pure. */
export function restoredTails(restores: readonly RestoreRecord[]): ReadonlyMap<string, readonly RestoredTail[]> {
  const tails = new Map<string, readonly RestoredTail[]>();
  for (const { account, stream, at, compared = [] } of restores) {
    const key = keyOf({ account, stream });
    for (const { backups, missing, tail } of compared.filter(({ isPart }) => isPart)) {
      const ofOtherBackups = (tails.get(key) ?? []).filter(
        (earlier) => !earlier.backups.some((time) => backups.includes(time)),
      );
      tails.set(key, tail ? [...ofOtherBackups, { ...tail, account, stream, at, backups, missing }] : ofOtherBackups);
    }
  }
  return tails;
}

/** The tail that was restored from the backup of this time. Pure. */
export const tailOf = (tails: readonly RestoredTail[] | undefined, backup: string): RestoredTail | undefined =>
  tails?.find(({ backups }) => backups.includes(backup));

/**
 * Whether the server would have removed every message of the backup by now. A `max_age` that was lowered since may be an
 * accident, so both the restored and the live limit must have passed. `maxAge`: the live one, in nanoseconds. Pure.
 */
export function hasHistoryExpired({ lastTime, expiresAt }: TailOfBackup, maxAge: number, nowMs: number): boolean {
  if (expiresAt === undefined) return false;
  const liveExpiryMs = Date.parse(lastTime) + maxAge / 1e6;
  return Math.max(Date.parse(expiresAt), liveExpiryMs) < nowMs;
}
