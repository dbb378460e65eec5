import { parseRfc3339 } from "../../formats/rfc3339.ts";
import type { PiecePlace } from "../packs/pack-writer.ts";
import type { Repository } from "../repository.ts";
import { isDamage } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { backupsBeforeLosses, type StreamRecord } from "../snapshots/stream-record.ts";

/** What matters of a `RestoredStream`. */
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
 * Finds the backups before losses whose messages a restore has brought back, and returns their times. The last backup
 * counts as one, because no run may have noticed the loss yet. Throws the store's errors.
 */
export async function undoneBy(repository: Repository, entry: StreamEntry, restored: Restored): Promise<string[]> {
  const read = (place: PiecePlace): Promise<StreamRecord | undefined> =>
    repository.readRecord(place).catch((error: unknown) => {
      if (isDamage(error)) return undefined;
      throw error;
    });
  const last = await read(entry.record);
  if (last === undefined) return [];
  const undone: string[] = [];
  for (const { takenAt, record: place, purge } of [
    { ...entry, purge: undefined },
    ...backupsBeforeLosses(entry, last),
  ]) {
    const record = place === entry.record ? last : await read(place);
    if (record === undefined) continue;
    // Runs that find a stream unchanged give its record later times.
    const isAmong = (times: readonly string[]): boolean =>
      times.some((time) => (record.takenAt <= time && time <= takenAt) || time === purge?.followedAt);
    const compared = restored.compared?.find(({ backups }) => isAmong(backups));
    const isBack = compared ? compared.missing === 0 : isAmong(restored.backups) || hasAllOf(record, restored);
    if (isBack) undone.push(takenAt, record.takenAt);
  }
  return [...new Set(undone)];
}

/** Whether the restored stream spans a backup that it was not compared with, and has enough messages there. */
function hasAllOf({ live, state }: StreamRecord, { action, after }: Restored): boolean {
  const { firstSequence = Number.POSITIVE_INFINITY, firstTime = "", lastSequence, lastTime, messages } = after;
  const isInOrder = (one: string, other: string): boolean => {
    const [earlier, later] = [one, other].map(parseRfc3339);
    return earlier !== undefined && later !== undefined && earlier <= later;
  };
  const isPublished = action === "keys" || action === "append";
  if (isPublished || live.count === 0 || firstSequence > live.first || lastSequence < live.last) return false;
  if (!isInOrder(firstTime, state.first_ts) || !isInOrder(state.last_ts, lastTime)) return false;
  return messages - (live.first - firstSequence) - (lastSequence - live.last) >= live.count;
}
