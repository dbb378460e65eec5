import type { Repository } from "../../repository/repository.ts";
import { type UnreleasedLoss, unreleasedLosses } from "../../repository/retention/unreleased-losses.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import { isLoss, type Snapshot, type Unexpected } from "../../repository/snapshots/snapshot.ts";

/** `at`: when the run ended that found it. `backup`: the time of the last backup before it. */
export type Finding = Unexpected & { readonly at: string; readonly backup: string | undefined };

/** Pure. */
export function lossesOf({ unexpected, streams, finished }: Snapshot): readonly Finding[] {
  const losses = unexpected.filter(isLoss);
  if (losses.length === 0) return [];
  const before = new Map(unreleasedLosses(streams).map((one) => [keyOf(one), one.backups[0]]));
  return losses.map((one) => ({ ...one, at: finished, backup: before.get(keyOf(one)) }));
}

/** The first of these has the backup before the loss, and some may be of other streams. */
const searchedForOne = 8;
const mostRead = 64;

/**
 * What earlier runs said of losses that are still open. An incident keeps its id by that, also without an agent that
 * remembers its alarms. Throws the store's errors.
 */
export async function earlierLosses(
  repository: Repository,
  losses: readonly UnreleasedLoss[],
  lossesIn: (snapshot: SnapshotName) => Promise<readonly Finding[] | undefined>,
): Promise<readonly Finding[]> {
  if (losses.length === 0) return [];
  const names = await repository.snapshots();
  const read = new Map<SnapshotName, ReadonlyMap<string, readonly Finding[]>>();
  const wanted = losses.flatMap((loss) => loss.backups.map((backup) => ({ loss, backup, ms: Date.parse(backup) })));
  const found: Finding[] = [];
  for (const { loss, backup, ms } of wanted.sort((a, b) => b.ms - a.ms)) {
    const later = names.filter(({ time, shard }) => time.getTime() >= ms && isInShard(loss, shard));
    for (const name of later.slice(0, searchedForOne)) {
      if (!read.has(name) && read.size < mostRead) read.set(name, Map.groupBy((await lossesIn(name)) ?? [], keyOf));
      const [own] = read.get(name)?.get(keyOf(loss)) ?? [];
      if (own?.backup !== backup) continue;
      found.push(own);
      break;
    }
  }
  return found;
}
