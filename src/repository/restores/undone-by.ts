import type { PiecePlace } from "../packs/pack-writer.ts";
import type { Repository } from "../repository.ts";
import { isDamage } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { backupsBeforeLosses, type StreamRecord } from "../snapshots/stream-record.ts";

/** The fields of `RestoredStream` that are needed here. */
interface Restored {
  readonly backups: readonly string[];
  readonly compared?: readonly { readonly backups: readonly string[]; readonly missing: number | null }[] | undefined;
}

/**
 * Returns the losses that a restore closes, each as the times of the last backup before it. The stream's latest backup is
 * a candidate too, because the restore may repair a loss that no backup has detected yet. Throws the store's errors.
 */
export async function undoneBy(repository: Repository, entry: StreamEntry, restored: Restored): Promise<string[]> {
  const readUnlessDamaged = (place: PiecePlace): Promise<StreamRecord | undefined> =>
    repository.readRecord(place).catch((error: unknown) => {
      if (isDamage(error)) return undefined;
      throw error;
    });
  const latestRecord = await readUnlessDamaged(entry.record);
  if (latestRecord === undefined) return [];

  const candidates = [{ ...entry, purge: undefined }, ...backupsBeforeLosses(entry, latestRecord)];
  const undone: string[] = [];
  for (const backup of candidates) {
    const record = backup.record === entry.record ? latestRecord : await readUnlessDamaged(backup.record);
    if (record === undefined) continue;
    // Runs reuse the record of an unchanged stream, so every time from the record's to the entry's means this backup.
    const isTimeOfBackup = (time: string): boolean =>
      (record.takenAt <= time && time <= backup.takenAt) || time === backup.purge?.followedAt;
    if (isFullyRestored(restored, isTimeOfBackup)) undone.push(backup.takenAt, record.takenAt);
  }
  return [...new Set(undone)];
}

/**
 * A comparison takes precedence over the list of restored backups. The stream's counters are no evidence: after a
 * rollback, other messages have the backup's sequences and fill its period.
 */
function isFullyRestored({ backups, compared = [] }: Restored, isTimeOfBackup: (time: string) => boolean): boolean {
  const comparisons = compared.filter((comparison) => comparison.backups.some(isTimeOfBackup));
  return comparisons.length > 0 ? comparisons.every(({ missing }) => missing === 0) : backups.some(isTimeOfBackup);
}
