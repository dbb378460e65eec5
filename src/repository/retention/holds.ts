import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { dayMs } from "../../time/duration.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { findSnapshot } from "../snapshots/find-snapshot.ts";
import { findSnapshots } from "../snapshots/find-snapshots.ts";
import { keyOf, unlessUnreadable } from "../snapshots/latest-entries.ts";
import { type StreamEntry, timeOf } from "../snapshots/snapshot.ts";
import { matchesId, timeIn } from "../snapshots/times.ts";
import { deleteSpare } from "../store/deletions.ts";
import { listOwn } from "../store/object-names.ts";
import type { StoredObject } from "../store/store.ts";
import { readUnfinishedRestores } from "./unfinished-restores.ts";

const prefix = "snapshots/hold-";
/** Objects are write-once, so a second one turns a safety hold into a manual hold. */
const manualSuffix = "-manual";

export const safetyHoldDays = 30;

interface HoldOptions {
  readonly dryRun?: boolean | undefined;
}

export interface Hold {
  /** Its id. */
  readonly snapshot: string;
  /** Set for a safety hold: the streams that it covers, as "ACCOUNT/STREAM". */
  readonly streams?: readonly string[] | undefined;
  /** Set for a safety hold: when it expires; RFC 3339. */
  readonly until?: string | undefined;
  /** `until` has passed, but the restore that placed the hold has not finished. */
  readonly isExtended?: true | undefined;
}

/** When the safety hold of a snapshot expires; RFC 3339. The time in an id is by the store's clock. Pure. */
export const safetyHoldEnd = (snapshot: string): string =>
  new Date(Number(timeOf(snapshot) ?? 0) + safetyHoldDays * dayMs).toISOString();

/** The objects of all holds, expired or not, by snapshot id. */
async function listHolds({ store }: Catalogue): Promise<ReadonlyMap<string, readonly StoredObject[]>> {
  return Map.groupBy(await listOwn(store, prefix), ({ name }) => name.slice(prefix.length).replace(manualSuffix, ""));
}

/** Anything but a readable safety hold counts as a manual hold. */
async function readHold(catalogue: Catalogue, snapshot: string, objects: readonly StoredObject[]): Promise<Hold> {
  if (objects.some(({ name }) => name.endsWith(manualSuffix))) return { snapshot };
  const note = await catalogue.readNote(prefix + snapshot).catch(unlessUnreadable);
  const { streams, until } = (note ?? {}) as Partial<Hold>;
  const isSafety = Array.isArray(streams) && typeof until === "string" && !Number.isNaN(Date.parse(until));
  return isSafety ? { snapshot, streams, until } : { snapshot };
}

/** The holds that are in force, oldest first. `now`: by default the store's time. Throws the store's errors. */
export async function readHolds(catalogue: Catalogue, now?: Date): Promise<readonly Hold[]> {
  const listed = [...(await listHolds(catalogue))];
  const holds = await Array.fromAsync(readAhead(listed, 16, ([id, objects]) => readHold(catalogue, id, objects)));
  if (holds.every(({ until }) => until === undefined)) return holds;
  const nowMs = Number(now ?? (await catalogue.store.now()));
  const isDue = ({ until }: Hold): boolean => until !== undefined && Date.parse(until) <= nowMs;
  if (!holds.some(isDue)) return holds;
  const isUnfinished = await readUnfinishedRestores(catalogue);
  return holds.flatMap((hold) => {
    if (!isDue(hold)) return hold;
    return hold.streams?.some((key) => isUnfinished(key, hold.snapshot)) ? { ...hold, isExtended: true } : [];
  });
}

/** The ids of the snapshots with a hold that is in force. Throws the store's errors. */
export async function heldSnapshots(catalogue: Catalogue): Promise<ReadonlySet<string>> {
  return new Set((await readHolds(catalogue)).map(({ snapshot }) => snapshot));
}

/** Deletes the safety holds that have expired, as far as the store allows. Throws the store's other errors. */
export async function deleteExpiredHolds(catalogue: Catalogue, now: Date): Promise<void> {
  // Listed first, so that a hold placed meanwhile is not taken for an expired one.
  const listed = await listHolds(catalogue);
  if (listed.size === 0) return;
  const inForce = new Set((await readHolds(catalogue, now)).map(({ snapshot }) => snapshot));
  const expired = [...listed].flatMap(([snapshot, objects]) => (inForce.has(snapshot) ? [] : objects));
  await deleteSpare(catalogue.deleting, expired);
}

/** Protects a whole snapshot from every forget policy until it is released, and returns its id. Throws SNAPSHOT_NOT_FOUND. */
export async function holdSnapshot(
  catalogue: Catalogue,
  wanted: string,
  { dryRun }: HoldOptions = {},
): Promise<string> {
  const { id } = await findSnapshot(catalogue, wanted);
  if (dryRun) return id;
  const objects = (await listHolds(catalogue)).get(id) ?? [];
  const isCreated = objects.length === 0 && (await writeHold(catalogue, prefix + id, {}));
  if (!isCreated && !(await isKnownManual(catalogue, id, objects)))
    await writeHold(catalogue, prefix + id + manualSuffix, {});
  // A forget may have deleted it at the same time.
  return (await findSnapshot(catalogue, id)).id;
}

/** A note that cannot be read now may turn out to be a safety hold. */
async function isKnownManual(catalogue: Catalogue, id: string, objects: readonly StoredObject[]): Promise<boolean> {
  if (objects.some(({ name }) => name.endsWith(manualSuffix))) return true;
  const note = (await catalogue.readNote(prefix + id).catch(unlessUnreadable)) as Partial<Hold> | undefined;
  return note !== undefined && note.until === undefined;
}

/**
 * Protects the backups that a restore has saved in a snapshot until {@link safetyHoldEnd}, and returns the snapshot's id.
 * Pass all of them at once: a second call changes nothing. Throws SNAPSHOT_NOT_FOUND.
 */
export async function placeSafetyHold(
  catalogue: Catalogue,
  snapshot: string,
  saved: Iterable<Pick<StreamEntry, "account" | "stream">>,
): Promise<string> {
  await writeHold(catalogue, prefix + snapshot, { streams: Array.from(saved, keyOf), until: safetyHoldEnd(snapshot) });
  // A forget may have deleted it at the same time.
  return (await findSnapshot(catalogue, snapshot)).id;
}

/** Returns false if the object exists already. */
async function writeHold(catalogue: Catalogue, name: string, note: Omit<Hold, "snapshot">): Promise<boolean> {
  return (await catalogue.writeNote(name, note).then(() => true, ignoring("OBJECT_EXISTS"))) ?? false;
}

/** The ids that `wanted` stands for: with shards, "latest" and a time mean several. Throws SNAPSHOT_NOT_FOUND. */
export async function idsToHold(catalogue: Catalogue, wanted: string): Promise<readonly string[]> {
  if (wanted !== "latest" && !timeIn(wanted)) return [wanted];
  return (await findSnapshots(catalogue, wanted)).map(({ id }) => id);
}

/** Ends the holds of a snapshot, and returns its id. Throws SNAPSHOT_NOT_FOUND for one that is not held, and DELETION_REFUSED. */
export async function releaseSnapshot(
  catalogue: Catalogue,
  wanted: string,
  { dryRun }: HoldOptions = {},
): Promise<string> {
  const listed = await listHolds(catalogue);
  const held = [...listed.keys()];
  const name = wanted === "latest" || timeIn(wanted) ? (await findSnapshot(catalogue, wanted)).id : wanted;
  const matching = held.filter((id) => matchesId(id, name));
  const [id] = matching;
  if (id === undefined || matching.length > 1) {
    const message =
      id === undefined
        ? `no snapshot on hold matches "${wanted}"`
        : `${matching.length} snapshots on hold match "${wanted}"`;
    const hint = held.length === 0 ? "No snapshots are on hold." : `Snapshots on hold: ${held.join(", ")}`;
    throw new RelightError("SNAPSHOT_NOT_FOUND", message, { hint });
  }
  if (dryRun) return id;
  // The object that earlier releases honour goes last.
  for (const object of listed.get(id)?.toReversed() ?? []) {
    await catalogue.deleting.delete(object.name).catch((cause: unknown) => {
      if (!isRelightError(cause, "DELETION_REFUSED")) throw cause;
      throw new RelightError(cause.code, `failed to release the hold on snapshot ${id}: ${cause.message}`, {
        cause,
        hint: cause.hint,
      });
    });
  }
  return id;
}
