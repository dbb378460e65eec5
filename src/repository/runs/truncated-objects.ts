import { ignoring, isRelightError } from "../../errors.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { deleteSnapshots } from "../snapshots/receipts.ts";
import type { Shard } from "../snapshots/shard.ts";
import { withoutWithdrawn } from "../store/deletions.ts";
import { listOwn, listOwnEnds } from "../store/object-names.ts";
import { isWithheld } from "../store/store.ts";
import { endNote } from "./end-note.ts";
import { isNoteFor } from "./prune-notes.ts";

const prefix = "snapshots/";
const isNote = /^snapshots\/(?:pending|prune|release)-/;

/**
 * Removes notes that a host crash truncated, and a truncated snapshot that a note still refers to. This is safe: no run
 * has reported that snapshot, and the data of all other snapshots is complete.
 */
export async function removeTruncatedObjects(catalogue: Catalogue, shard?: Shard): Promise<void> {
  const { objects } = await listOwnEnds(catalogue.store, prefix);
  for (const { name } of withoutWithdrawn(objects).filter(
    (one) => isNote.test(one.name) && isNoteFor(one.name, shard),
  )) {
    const note = (await readUnlessTruncated(catalogue, name)) as { readonly snapshot?: string } | undefined;
    const written = `${prefix}${note?.snapshot}`;
    const isWritten = note?.snapshot !== undefined && (await listOwn(catalogue.store, written)).length > 0;
    const isTruncated = isWritten && (await readUnlessTruncated(catalogue, written)) === undefined;
    // The note stays with a snapshot that the store keeps, so that a later run deletes both.
    if (isTruncated && (await deleteSnapshots(catalogue, [note.snapshot], { deleting: catalogue.deleting })).size === 0)
      continue;
    // A note is obsolete once its snapshot exists.
    if (isWritten || note === undefined) await endNote(catalogue, name).catch(ignoring("FILE_SYSTEM", "STORE_DENIED"));
  }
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
