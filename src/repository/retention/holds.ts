import { isRelightError, RelightError } from "../../errors.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { findSnapshot } from "../snapshots/find-snapshot.ts";
import { findSnapshots } from "../snapshots/find-snapshots.ts";
import { timeIn } from "../snapshots/times.ts";
import { listOwn } from "../store/object-names.ts";

const prefix = "snapshots/hold-";

interface HoldOptions {
  readonly dryRun?: boolean | undefined;
}

/** Returns the ids of the snapshots that are on hold. */
export async function heldSnapshots(catalogue: Catalogue): Promise<ReadonlySet<string>> {
  return new Set((await listOwn(catalogue.store, prefix)).map(({ name }) => name.slice(prefix.length)));
}

export interface Hold {
  /** Its id. */
  readonly snapshot: string;
  /** Set for a safety hold: the streams that it covers, as "ACCOUNT/STREAM". */
  readonly streams?: readonly string[] | undefined;
}

/** The holds that are in force at a time. */
export async function readHolds(catalogue: Catalogue, _now: Date): Promise<readonly Hold[]> {
  return [...(await heldSnapshots(catalogue))].map((snapshot) => ({ snapshot }));
}

/** Protects a snapshot from every forget policy, and returns its id. Throws SNAPSHOT_NOT_FOUND. */
export async function holdSnapshot(
  catalogue: Catalogue,
  wanted: string,
  { dryRun }: HoldOptions = {},
): Promise<string> {
  const { id } = await findSnapshot(catalogue, wanted);
  if (dryRun || (await heldSnapshots(catalogue)).has(id)) return id;
  await catalogue.writeNote(`${prefix}${id}`, {}).catch((error: unknown) => {
    // Streams that are merged side by side share a snapshot.
    if (!isRelightError(error, "OBJECT_EXISTS")) throw error;
  });
  // A forget may have deleted it at the same time.
  return (await findSnapshot(catalogue, id)).id;
}

/** The ids that `wanted` stands for: with shards, "latest" and a time mean several. Throws SNAPSHOT_NOT_FOUND. */
export async function idsToHold(catalogue: Catalogue, wanted: string): Promise<readonly string[]> {
  if (wanted !== "latest" && !timeIn(wanted)) return [wanted];
  return (await findSnapshots(catalogue, wanted)).map(({ id }) => id);
}

/** Ends a hold. Returns the snapshot's id. Throws SNAPSHOT_NOT_FOUND for one that is not held, and DELETION_REFUSED. */
export async function releaseSnapshot(
  catalogue: Catalogue,
  wanted: string,
  { dryRun }: HoldOptions = {},
): Promise<string> {
  const held = [...(await heldSnapshots(catalogue))];
  const name = wanted === "latest" || timeIn(wanted) ? (await findSnapshot(catalogue, wanted)).id : wanted;
  const matching = held.filter((id) => id.includes(name));
  const [id] = matching;
  if (id === undefined || matching.length > 1) {
    const message =
      id === undefined ? `no snapshot "${wanted}" is held` : `${matching.length} held snapshots match "${wanted}"`;
    const hint = held.length === 0 ? "No snapshot is held." : `These are held: ${held.join(", ")}`;
    throw new RelightError("SNAPSHOT_NOT_FOUND", message, { hint });
  }
  if (dryRun) return id;
  await catalogue.deleting.delete(`${prefix}${id}`).catch((cause: unknown) => {
    if (!isRelightError(cause, "DELETION_REFUSED")) throw cause;
    throw new RelightError(cause.code, `${id} is still held. ${cause.message}`, { cause, hint: cause.hint });
  });
  return id;
}
