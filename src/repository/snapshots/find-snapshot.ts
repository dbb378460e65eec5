import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { emptiedHint } from "../store/store-as-of.ts";
import type { Catalogue, SnapshotName } from "./catalogue.ts";
import { isSafetySnapshot } from "./snapshot.ts";
import { timeIn } from "./times.ts";

type Snapshots = Pick<Catalogue, "snapshots"> & Partial<Pick<Catalogue, "store" | "readSnapshot">>;

/**
 * `wanted`: "latest", the id of a snapshot or a unique part of it, or a time. A time means the last snapshot up to then.
 * With `exactTime`, it must be the time of one snapshot, to the second. Only its id or its own time names a safety
 * snapshot. Throws SNAPSHOT_NOT_FOUND.
 */
export async function findSnapshot(
  catalogue: Snapshots,
  wanted: string,
  { exactTime = false } = {},
): Promise<SnapshotName> {
  const all = await catalogue.snapshots({ newest: wanted === "latest" });
  const at = timeIn(wanted);
  const latest = wanted === "latest" ? all.at(-1) : undefined;
  const last = at ? snapshotAt(all, at, exactTime) : latest;
  if (last) {
    const isNamedByOwnTime = at !== undefined && last.time >= at;
    return isNamedByOwnTime ? last : await lastBackupUpTo(catalogue, last, wanted);
  }

  const exact = all.filter(({ id }) => id === wanted);
  const matching = exact.length > 0 ? exact : all.filter(({ id }) => id.includes(wanted));
  const [name] = matching;
  if (name !== undefined && matching.length === 1) return name;
  const message =
    matching.length > 1 ? `${matching.length} snapshots match "${wanted}"` : `snapshot "${wanted}" not found`;
  const hint = all.length === 0 && catalogue.store ? await emptiedHint(catalogue.store, "snapshots/") : undefined;
  throw new RelightError("SNAPSHOT_NOT_FOUND", message, { context: { snapshot: wanted }, hint });
}

/** Goes back from `last` past safety snapshots, which restores take before they change a stream. */
async function lastBackupUpTo(catalogue: Snapshots, last: SnapshotName, wanted: string): Promise<SnapshotName> {
  const isSafety = async (name: SnapshotName): Promise<boolean> => {
    // Whoever needs the snapshot reports that it cannot be read.
    const snapshot = await catalogue.readSnapshot?.(name).catch(ignoring());
    return snapshot !== undefined && isSafetySnapshot(snapshot);
  };
  if (!(await isSafety(last))) return last;
  for (const name of (await catalogue.snapshots()).toReversed()) {
    if (name.time <= last.time && name.id !== last.id && !(await isSafety(name))) return name;
  }
  throw new RelightError(
    "SNAPSHOT_NOT_FOUND",
    `no regular snapshot matches "${wanted}": only safety backups were found`,
    {
      context: { snapshot: wanted },
      hint: `To use a safety backup, specify its snapshot ID. The latest is ${last.id}.`,
    },
  );
}

function snapshotAt(all: readonly SnapshotName[], at: Date, isExact: boolean): SnapshotName {
  // People leave out the milliseconds that an id has.
  const end = at.getTime() + (at.getMilliseconds() === 0 ? 999 : 0);
  const earlier = all.filter(({ time }) => time.getTime() <= end);
  const last = earlier.at(-1);
  const exact = earlier.filter(({ time }) => time >= at);
  const snapshot = at.toISOString();
  if (!last)
    throw new RelightError("SNAPSHOT_NOT_FOUND", `no snapshot found at or before ${snapshot}`, {
      context: { snapshot },
    });
  if (!isExact || exact.length === 1) return last;
  throw new RelightError("SNAPSHOT_NOT_FOUND", `${exact.length || "no"} snapshots match the timestamp ${snapshot}`, {
    context: { snapshot },
    hint: `Specify the snapshot ID or exact timestamp. The latest snapshot up to that time is ${last.id}.`,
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
