import { isRelightError, type RelightError } from "../../errors.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { isWithheld } from "../store/store.ts";
import type { Catalogue, SnapshotName } from "./catalogue.ts";
import type { Shard } from "./shard.ts";
import { newestCover } from "./shard-cover.ts";
import type { Snapshot } from "./snapshot.ts";

/** How many of the newest snapshots of a stream are merged. Overlapping runs do not see each other's results. */
export const newestRuns = 4;

export interface RunSearch {
  readonly until?: Date | undefined;
  /** The last snapshot of each stream must be readable. */
  readonly isExact?: boolean | undefined;
  /** Only the snapshots that have streams of this shard. */
  readonly shard?: Shard | undefined;
  /** Also the last snapshots of shards that add no entry, for what else they say. */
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
  const count = newest.reduce((most, { shard }) => Math.max(most, shard?.count ?? 1), 1);
  const longer = await catalogue.snapshots({ newest: true, atLeast: 2 * newestRuns * count });
  return isEnough(longer) ? longer : await catalogue.snapshots();
}

/** `lastRuns` for a repository with shards. Each snapshot lists only the streams of its own shard. */
export async function lastShardRuns(
  catalogue: Catalogue,
  newest: readonly SnapshotName[],
  { until, isExact, shard, withEarlier, read }: RunSearch & { readonly read: NonNullable<RunSearch["read"]> },
): Promise<readonly Snapshot[]> {
  const found = new Map<string, Snapshot | undefined>();
  let withheld: RelightError | undefined;
  const readAll = (names: readonly SnapshotName[], mustRead = false): Promise<void> =>
    inParallel(
      names.filter(({ id }) => !found.has(id)),
      concurrency,
      async (name) => {
        const snapshot = await (mustRead ? catalogue.readSnapshot(name) : read(name)).catch((error: unknown) => {
          if (mustRead || !isRelightError(error) || !isWithheld(error)) throw error;
          withheld = error;
        });
        found.set(name.id, snapshot ?? undefined);
      },
    );
  const isUsable = ({ id, time }: SnapshotName): boolean =>
    !(until && time > until) && (!found.has(id) || found.get(id) !== undefined);
  const cover = (names: readonly SnapshotName[], times: number) => newestCover(names.filter(isUsable), shard, times);
  for (let names = newest; ; ) {
    names = await listBack(catalogue, names, (some) => cover(some, newestRuns).isComplete);
    const last = cover(names, 1);
    await readAll(last.items, isExact);
    if (!last.items.every(isUsable)) continue;
    // A backup without any snapshot of a stream would forget its losses.
    if (withheld && !last.isComplete) throw withheld;
    const began = Math.min(...last.items.map(({ id }) => Date.parse(found.get(id)?.started ?? "")));
    const wanted = cover(names, newestRuns).items.filter(
      (name) => withEarlier || last.items.includes(name) || name.time.getTime() >= began,
    );
    await readAll(wanted);
    return wanted.flatMap(({ id }) => found.get(id) ?? []);
  }
}
