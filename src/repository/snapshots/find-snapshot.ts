import { isRelightError, RelightError } from "../../errors.ts";
import { emptiedHint } from "../store/store-as-of.ts";
import type { Catalogue, SnapshotName } from "./catalogue.ts";
import { newestCover } from "./shard-cover.ts";
import { timeIn } from "./times.ts";

/**
 * `wanted`: "latest", the id of a snapshot or a unique part of it, or a time. A time means the last snapshot up to then.
 * With `exactTime`, it must be the time of one snapshot, to the second. Throws SNAPSHOT_NOT_FOUND.
 */
export async function findSnapshot(
  catalogue: Pick<Catalogue, "snapshots"> & Partial<Pick<Catalogue, "store">>,
  wanted: string,
  { exactTime = false } = {},
): Promise<SnapshotName> {
  const all = await catalogue.snapshots({ newest: wanted === "latest" });
  const at = timeIn(wanted);
  if (at) return snapshotAt(all, at, exactTime);
  const exact = all.filter(({ id }) => id === wanted);
  const matching =
    wanted === "latest" ? all.slice(-1) : exact.length > 0 ? exact : all.filter(({ id }) => id.includes(wanted));
  const [name] = matching;
  if (name !== undefined && matching.length === 1) return name;
  const message =
    matching.length > 1 ? `${matching.length} snapshots match "${wanted}"` : `there is no snapshot "${wanted}"`;
  const hint = all.length === 0 && catalogue.store ? await emptiedHint(catalogue.store, "snapshots/") : undefined;
  throw new RelightError("SNAPSHOT_NOT_FOUND", message, { context: { snapshot: wanted }, hint });
}

/** Like {@link findSnapshot}, but "latest" and a time mean the last snapshot of each shard. Oldest first. */
export async function findSnapshots(catalogue: Catalogue, wanted: string): Promise<readonly SnapshotName[]> {
  const last = await findSnapshot(catalogue, wanted);
  if (last.shard === undefined || !(wanted === "latest" || timeIn(wanted))) return [last];
  return newestCover((await catalogue.snapshots()).filter(({ time }) => time <= last.time)).items;
}

function snapshotAt(all: readonly SnapshotName[], at: Date, isExact: boolean): SnapshotName {
  // People leave out the milliseconds that an id has.
  const end = at.getTime() + (at.getMilliseconds() === 0 ? 999 : 0);
  const earlier = all.filter(({ time }) => time.getTime() <= end);
  const [last, exact] = [earlier.at(-1), earlier.filter(({ time }) => time >= at)];
  const snapshot = at.toISOString();
  if (!last)
    throw new RelightError("SNAPSHOT_NOT_FOUND", `there is no snapshot up to ${snapshot}`, { context: { snapshot } });
  if (!isExact || exact.length === 1) return last;
  throw new RelightError("SNAPSHOT_NOT_FOUND", `${exact.length || "no"} snapshots have the time ${snapshot}`, {
    context: { snapshot },
    hint: `Name the snapshot by its id or its exact time. The last one up to then is ${last.id}.`,
  });
}

/** An attempt fails only if yet another snapshot is forgotten while it runs. */
const attempts = 10;

/** Runs `work`, and retries if a snapshot is forgotten between being listed and being read. */
export async function retryIfForgotten<Result>(work: () => Promise<Result>): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (attempt === attempts || !isRelightError(error, "OBJECT_MISSING")) throw error;
    }
  }
}
