import type { Catalogue, SnapshotName } from "./catalogue.ts";
import type { StreamName } from "./kept-backups.ts";
import { keyOf, mergeEntries, readableSnapshots } from "./latest-entries.ts";
import { isInShard } from "./shard.ts";
import { newestCover } from "./shard-cover.ts";

/** A run that overlaps another one repeats what that has just replaced, so one snapshot alone proves nothing. */
const overlappingRuns = 2;

/**
 * Snapshots repeat the last backup of a deleted or excluded stream, maybe thousands of times. This finds the index of
 * the last of `names` that says the same of `streams` as the one at `from`, by halving. Throws the store's errors.
 */
export async function lastRepeat(
  catalogue: Catalogue,
  names: readonly SnapshotName[],
  from: number,
  streams: readonly StreamName[],
): Promise<number> {
  const keys = new Set(streams.map(keyOf));
  const isOfStreams = ({ shard }: SnapshotName): boolean => streams.some((entry) => isInShard(entry, shard));
  /** Undefined if a snapshot cannot be read or a backup has expired, because that may have had news. */
  const backupsAt = async (index: number): Promise<string | undefined> => {
    const wanted = newestCover(names.slice(0, index + 1), undefined, overlappingRuns).items.filter(isOfStreams);
    const snapshots = await Array.fromAsync(readableSnapshots(catalogue, wanted));
    if (snapshots.some(({ expired }) => expired?.some((stream) => keys.has(keyOf(stream))))) return undefined;
    const entries = mergeEntries(snapshots);
    return snapshots.length < wanted.length ? undefined : streams.map((one) => entries.get(keyOf(one))?.takenAt).join();
  };
  const first = await backupsAt(from);
  if (first === undefined) return from;
  let same = from;
  let other = names.length;
  // Most such streams never come back, so the last snapshot is tried first.
  for (let index = other - 1; index > same; index = (same + other) >> 1) {
    if ((await backupsAt(index)) === first) same = index;
    else other = index;
  }
  return same;
}
