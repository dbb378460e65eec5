import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { keyOf, readableSnapshots } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { damagedPacks } from "../verify/verification-reports.ts";

/**
 * Keeping a stream's last backup protects nothing if that one is damaged. So for each damaged last backup, and each one
 * before an open loss, this finds the newest earlier backup whose packs all exist and have never failed a read.
 *
 * Returns the ids of their snapshots by "ACCOUNT/STREAM". `snapshots`: oldest first. Throws the store's errors.
 */
export async function findFallbackBackups(
  catalogue: Catalogue,
  snapshots: readonly SnapshotName[],
  lastEntries: readonly StreamEntry[],
): Promise<ReadonlyMap<string, readonly string[]>> {
  const existing = new Set((await catalogue.packs()).map(({ id }) => id));
  const corrupt = await damagedPacks(catalogue);
  const isDamaged = ({ record, packs }: StreamEntry): boolean =>
    [record.pack, ...packs].some((pack) => !existing.has(pack) || corrupt.has(pack));
  // An entry also lists the packs of the backups before its losses.
  const openTimes = new Map(
    lastEntries.filter(isDamaged).map((entry) => [keyOf(entry), [entry.takenAt, ...(entry.beforeLosses ?? [])]]),
  );
  const ids = new Map<string, readonly string[]>();
  if (openTimes.size === 0) return ids;
  for await (const { id, streams } of readableSnapshots(catalogue, snapshots.toReversed())) {
    for (const entry of streams) {
      const key = keyOf(entry);
      const times = openTimes.get(key) ?? [];
      const stillOpen = times.filter((time) => time < entry.takenAt);
      if (stillOpen.length === times.length || entry.isSafety || isDamaged(entry)) continue;
      ids.set(key, [...(ids.get(key) ?? []), id]);
      if (stillOpen.length > 0) openTimes.set(key, stillOpen);
      else openTimes.delete(key);
    }
    if (openTimes.size === 0) break;
  }
  return ids;
}
