import { parseRfc3339 } from "../../formats/rfc3339.ts";
import type { PiecePlace } from "../packs/pack-writer.ts";
import type { Repository } from "../repository.ts";
import { isDamage } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { backupsBeforeLosses, type StreamRecord } from "../snapshots/stream-record.ts";

/** The fields of `RestoredStream` that are needed here. */
interface Restored {
  readonly action: string;
  readonly backups: readonly string[];
  readonly compared?: readonly { readonly backups: readonly string[]; readonly missing: number | null }[] | undefined;
  readonly after: {
    readonly messages: number;
    readonly firstSequence?: number | undefined;
    readonly firstTime?: string | undefined;
    readonly lastSequence: number;
    readonly lastTime: string;
  };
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
    if (isFullyRestored(record, isTimeOfBackup, restored)) undone.push(backup.takenAt, record.takenAt);
  }
  return [...new Set(undone)];
}

/** Uses the strongest evidence available: a comparison, then the restore's sources, then the stream's counters. */
function isFullyRestored(record: StreamRecord, isTimeOfBackup: (time: string) => boolean, restored: Restored): boolean {
  const comparison = restored.compared?.find(({ backups }) => backups.some(isTimeOfBackup));
  if (comparison) return comparison.missing === 0;
  return restored.backups.some(isTimeOfBackup) || spansBackup(restored, record);
}

/** Whether the restored stream covers the backup's sequences and times, and has enough messages in that range. */
function spansBackup({ action, after }: Restored, { live: backedUp, state }: StreamRecord): boolean {
  // Republished messages get new sequences, so the counters prove nothing.
  const isRepublished = action === "keys" || action === "append";
  if (isRepublished || backedUp.count === 0) return false;

  const { firstSequence = Number.POSITIVE_INFINITY, firstTime = "", lastSequence, lastTime, messages } = after;
  const spansSequences = firstSequence <= backedUp.first && backedUp.last <= lastSequence;
  if (!spansSequences) return false;
  const spansTimes = isAtOrBefore(firstTime, state.first_ts) && isAtOrBefore(state.last_ts, lastTime);
  if (!spansTimes) return false;

  const maxMessagesBefore = backedUp.first - firstSequence;
  const maxMessagesAfter = lastSequence - backedUp.last;
  return messages - maxMessagesBefore - maxMessagesAfter >= backedUp.count;
}

/** False if either time is invalid. */
function isAtOrBefore(time: string, limit: string): boolean {
  const timeNs = parseRfc3339(time);
  const limitNs = parseRfc3339(limit);
  return timeNs !== undefined && limitNs !== undefined && timeNs <= limitNs;
}
