import type { Catalogue, SnapshotName } from "./catalogue.ts";
import type { StreamName } from "./kept-backups.ts";
import { keyOf, mergeEntries, readableSnapshots } from "./latest-entries.ts";
import { isInShard } from "./shard.ts";
import { newestCover } from "./shard-cover.ts";

/** A run can repeat a stale entry that an overlapping run has replaced, so one snapshot alone proves nothing. */
const overlappingRuns = 2;

/**
 * Snapshots repeat the last backup of a deleted or excluded stream, maybe thousands of times. This finds the index of
 * the last of `names` with the same backups of `streams` as at `from`, by binary search. Throws the store's errors.
 */
export async function lastRepeat(
  catalogue: Catalogue,
  names: readonly SnapshotName[],
  from: number,
  streams: readonly StreamName[],
): Promise<number> {
  const keys = new Set(streams.map(keyOf));
  const isOfStreams = ({ shard }: SnapshotName): boolean => streams.some((entry) => isInShard(entry, shard));
  /** The backup times of all streams. Undefined if an unreadable snapshot or an expired backup may hide a change. */
  const fingerprintAt = async (index: number): Promise<string | undefined> => {
    const wanted = newestCover(names.slice(0, index + 1), undefined, overlappingRuns).items.filter(isOfStreams);
    const snapshots = await Array.fromAsync(readableSnapshots(catalogue, wanted));
    if (snapshots.some(({ expired }) => expired?.some((stream) => keys.has(keyOf(stream))))) return undefined;
    const entries = mergeEntries(snapshots);
    return snapshots.length < wanted.length
      ? undefined
      : streams.map((stream) => entries.get(keyOf(stream))?.takenAt).join();
  };
  const initial = await fingerprintAt(from);
  if (initial === undefined) return from;
  let lastSame = from;
  let firstDifferent = names.length;
  // Most such streams never come back, so the last snapshot is tried first.
  for (let index = firstDifferent - 1; index > lastSame; index = (lastSame + firstDifferent) >> 1) {
    if ((await fingerprintAt(index)) === initial) lastSame = index;
    else firstDifferent = index;
  }
  return lastSame;
}
