import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { type Hint, hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { emptiedHint } from "../store/store-as-of.ts";
import type { Catalogue, SnapshotName } from "./catalogue.ts";
import { isSafetySnapshot } from "./snapshot.ts";
import { idPartRule, isIdPart, matchesId, timeIn } from "./times.ts";

type Snapshots = Pick<Catalogue, "snapshots"> & Partial<Pick<Catalogue, "store" | "readSnapshot">>;

/**
 * `wanted`: "latest", the id of a snapshot or a unique abbreviation of it, or a time. A time means the last snapshot up
 * to then. Only its id or its own time names a safety snapshot. Throws SNAPSHOT_NOT_FOUND, and USAGE for an abbreviation
 * that is also a stream's name.
 */
export async function findSnapshot(catalogue: Snapshots, wanted: string): Promise<SnapshotName> {
  const all = await catalogue.snapshots({ newest: wanted === "latest" });
  const at = timeIn(wanted);
  const latest = wanted === "latest" ? all.at(-1) : undefined;
  const last = at ? snapshotAt(all, at) : latest;
  if (last) {
    const isNamedByOwnTime = at !== undefined && last.time >= at;
    return isNamedByOwnTime ? last : await lastBackupUpTo(catalogue, last, wanted);
  }

  const exact = all.find(({ id }) => id === wanted);
  if (exact) return exact;
  const matching = all.filter(({ id }) => matchesId(id, wanted));
  const [name] = matching;
  if (name !== undefined && matching.length === 1) {
    for (const other of new Set([name, ...all.slice(-1)])) await refuseStreamName(catalogue, other, wanted, name.id);
    return name;
  }
  const message =
    matching.length > 1 ? `${matching.length} snapshots match "${wanted}"` : `snapshot "${wanted}" not found`;
  const isInsideId = matching.length === 0 && all.some(({ id }) => id.includes(wanted));
  let hint: Hint | string | undefined;
  if (all.length === 0 && catalogue.store) hint = await emptiedHint(catalogue.store, "snapshots/");
  else if (isInsideId || !isIdPart(wanted))
    hint = hintWith`${idPartRule} To list the IDs, run: ${suggested`relight snapshots`}`;
  throw new RelightError("SNAPSHOT_NOT_FOUND", message, { context: { snapshot: wanted }, hint });
}

/**
 * `forget feed` may be meant for the stream or bucket "feed". With a few thousand snapshots, one of their random parts
 * begins like that too often to guess.
 */
async function refuseStreamName(catalogue: Snapshots, name: SnapshotName, wanted: string, id: string): Promise<void> {
  // Whoever needs the snapshot reports that it cannot be read.
  const snapshot = await catalogue.readSnapshot?.(name).catch(ignoring());
  if (!snapshot?.streams.some(({ stream }) => stream.replace(/^(?:KV|OBJ)_/, "") === wanted)) return;
  throw new RelightError("USAGE", `"${wanted}" is both a stream and an abbreviation of snapshot ${id}`, {
    hint: "This argument selects a snapshot. Specify its full ID.",
  });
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

function snapshotAt(all: readonly SnapshotName[], at: Date): SnapshotName {
  // People leave out the milliseconds that an id has.
  const end = at.getTime() + (at.getMilliseconds() === 0 ? 999 : 0);
  const last = all.findLast(({ time }) => time.getTime() <= end);
  if (last) return last;
  const snapshot = at.toISOString();
  throw new RelightError("SNAPSHOT_NOT_FOUND", `no snapshot found at or before ${snapshot}`, { context: { snapshot } });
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
