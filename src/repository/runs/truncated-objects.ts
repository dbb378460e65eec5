import { ignoring, isRelightError } from "../../errors.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { commonPrefix, deleteSnapshots } from "../snapshots/receipts.ts";
import type { Shard } from "../snapshots/shard.ts";
import { withoutWithdrawn } from "../store/deletions.ts";
import { listOwn, listOwnEnds } from "../store/object-names.ts";
import { isWithheld, smallRequestConcurrency } from "../store/store.ts";
import { endNote } from "./end-note.ts";
import { isNoteFor } from "./prune-notes.ts";

const prefix = "snapshots/";
const isNote = /^snapshots\/(?:pending|prune|release)-/;

/** The fields of a pending note that name the snapshots that its run is about to write. */
interface Announcement {
  readonly snapshot?: string | undefined;
  readonly snapshots?: readonly string[];
}

/** A batch has a key of its own, because earlier releases end a note as soon as its `snapshot` exists. Pure. */
export const announceSnapshots = (snapshots: readonly { readonly id: string }[]): Announcement =>
  snapshots.length === 1 ? { snapshot: snapshots[0]?.id } : { snapshots: snapshots.map(({ id }) => id) };

/**
 * Removes notes that a host crash truncated, and the truncated snapshots that a note still refers to. This is safe: no run
 * has reported those, and the data of all other snapshots is complete.
 */
export async function removeTruncatedObjects(catalogue: Catalogue, shard?: Shard): Promise<void> {
  const { objects } = await listOwnEnds(catalogue.store, prefix);
  for (const { name } of withoutWithdrawn(objects).filter(
    (one) => isNote.test(one.name) && isNoteFor(one.name, shard),
  )) {
    const note = (await readUnlessTruncated(catalogue, name)) as Announcement | undefined;
    const announced = note?.snapshots ?? (note?.snapshot === undefined ? [] : [note.snapshot]);
    const written = await findWritten(catalogue, announced);
    const truncated: string[] = [];
    await inParallel(written, smallRequestConcurrency, async (id) => {
      if ((await readUnlessTruncated(catalogue, prefix + id)) === undefined) truncated.push(id);
    });
    const deleted = await deleteSnapshots(catalogue, truncated, { deleting: catalogue.deleting });
    // The note stays with a snapshot that the store keeps, so that a later run deletes both.
    if (deleted.size < truncated.length) continue;
    // A note is obsolete once all its snapshots exist. Until then its run may be active.
    const isObsolete = note === undefined || (announced.length > 0 && written.length === announced.length);
    if (isObsolete) await endNote(catalogue, name).catch(ignoring("FILE_SYSTEM", "STORE_DENIED"));
  }
}

async function findWritten(catalogue: Catalogue, ids: readonly string[]): Promise<readonly string[]> {
  if (ids.length === 0) return [];
  const names = new Set((await listOwn(catalogue.store, prefix + commonPrefix(ids))).map(({ name }) => name));
  return ids.filter((id) => names.has(prefix + id));
}

/** Returns undefined for a truncated object. An object that is gone, or that this user may not read, counts as empty. */
async function readUnlessTruncated(catalogue: Catalogue, name: string): Promise<unknown> {
  try {
    return await catalogue.readNote(name);
  } catch (error) {
    if (isRelightError(error, "OBJECT_MISSING") || isWithheld(error)) return {};
    if (isRelightError(error, "REPOSITORY_DAMAGED")) return undefined;
    throw error;
  }
}
