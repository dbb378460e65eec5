import type { Catalogue, SnapshotName } from "./catalogue.ts";
import { findSnapshot } from "./find-snapshot.ts";
import { readLastBackups } from "./last-backups.ts";
import { newestCover } from "./shard-cover.ts";
import { timeIn } from "./times.ts";

/**
 * Like {@link findSnapshot}, but "latest" and a time mean all snapshots with the last backups: that of each shard, and
 * those from before safety snapshots. Oldest first.
 */
export async function findSnapshots(catalogue: Catalogue, wanted: string): Promise<readonly SnapshotName[]> {
  const last = await findSnapshot(catalogue, wanted);
  if (wanted !== "latest" && !timeIn(wanted)) return [last];
  // `holders`: the ids of older snapshots, for streams whose newest entry is a safety backup or has expired.
  const { holders } = await readLastBackups(catalogue, { until: last.time });
  if (last.shard === undefined && holders.size === 0) return [last];
  const names = (await catalogue.snapshots()).filter(({ time }) => time <= last.time);
  const newestIds = new Set((last.shard ? newestCover(names).items : [last]).map(({ id }) => id));
  return names.filter(({ id }) => newestIds.has(id) || holders.has(id));
}
