import type { RelightError } from "../../errors.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { isWithheld } from "../store/store.ts";
import type { Catalogue, SnapshotName } from "./catalogue.ts";
import type { Shard } from "./shard.ts";
import { newestCover } from "./shard-cover.ts";
import type { Snapshot } from "./snapshot.ts";

/** How many of the newest snapshots of a stream are merged. Overlapping runs do not see each other's results. */
export const newestRuns = 4;

export interface RunSearch {
  /** May leave out the runs that had ended before the newest one began. */
  readonly skipsIncluded?: boolean | undefined;
  readonly until?: Date | undefined;
  /** The last snapshot of each stream must be readable. */
  readonly isExact?: boolean | undefined;
  /** Only the snapshots that have streams of this shard. */
  readonly shard?: Shard | undefined;
  /** Include recent snapshots that contribute no entry, for callers that need their other fields. */
  readonly withEarlier?: boolean | undefined;
  /** Returns undefined for a damaged snapshot. Default: it is read from the repository. */
  readonly read?: ((name: SnapshotName) => Promise<Snapshot | undefined>) | undefined;
}

const concurrency = 8;

/**
 * Lists the newest snapshots, as far back as `isEnough` needs. `newest`: a short listing that was just made. Throws the
 * store's errors.
 */
export async function listBack(
  catalogue: Pick<Catalogue, "snapshots">,
  newest: readonly SnapshotName[],
  isEnough: (names: readonly SnapshotName[]) => boolean,
): Promise<readonly SnapshotName[]> {
  if (isEnough(newest)) return newest;
  const count = newest.reduce((max, { shard }) => Math.max(max, shard?.count ?? 1), 1);
  const longer = await catalogue.snapshots({ newest: true, atLeast: 2 * newestRuns * count });
  return isEnough(longer) ? longer : await catalogue.snapshots();
}

/**
 * Reads the snapshots with the latest backups in a repository with shards, oldest first. Each snapshot lists only its own
 * shard's streams, so this reads the last "round" (the newest snapshot of each shard) and the runs that overlapped it.
 */
export async function lastShardRuns(
  catalogue: Catalogue,
  newest: readonly SnapshotName[],
  { until, isExact, shard, withEarlier, read }: RunSearch & { readonly read: NonNullable<RunSearch["read"]> },
): Promise<readonly Snapshot[]> {
  // Undefined marks a snapshot that could not be read.
  const snapshotsById = new Map<string, Snapshot | undefined>();
  let accessError: RelightError | undefined;
  const skipIfDenied = (error: unknown): undefined => {
    if (!isWithheld(error)) throw error;
    accessError = error;
  };
  const readAll = (names: readonly SnapshotName[], mustRead = false): Promise<void> => {
    const unread = names.filter(({ id }) => !snapshotsById.has(id));
    return inParallel(unread, concurrency, async (name) => {
      const snapshot = mustRead ? await catalogue.readSnapshot(name) : await read(name).catch(skipIfDenied);
      snapshotsById.set(name.id, snapshot);
    });
  };
  const isUsable = ({ id, time }: SnapshotName): boolean => {
    const isTooNew = until !== undefined && time > until;
    const isUnreadable = snapshotsById.has(id) && snapshotsById.get(id) === undefined;
    return !isTooNew && !isUnreadable;
  };
  /** The newest usable snapshots that together include every stream `times` times. */
  const cover = (names: readonly SnapshotName[], times: number) => newestCover(names.filter(isUsable), shard, times);

  let names = newest;
  for (;;) {
    names = await listBack(catalogue, names, (listed) => cover(listed, newestRuns).isComplete);
    const lastRound = cover(names, 1);
    await readAll(lastRound.items, isExact);
    // If one turned out to be unreadable, choose again without it.
    if (!lastRound.items.every(isUsable)) continue;
    // A backup without any snapshot of a stream would forget its losses.
    if (accessError && !lastRound.isComplete) throw accessError;

    // Runs that overlapped the last round may have newer entries.
    const roundStart = Math.min(...lastRound.items.map(({ id }) => Date.parse(snapshotsById.get(id)?.started ?? "")));
    const selected = cover(names, newestRuns).items.filter(
      (name) => withEarlier || lastRound.items.includes(name) || name.time.getTime() >= roundStart,
    );
    await readAll(selected);
    return selected.flatMap(({ id }) => snapshotsById.get(id) ?? []);
  }
}
