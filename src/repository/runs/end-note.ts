import { ignoring } from "../../errors.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { tryDelete, withdrawalOf } from "../store/deletions.ts";

/**
 * Deletes a note in `snapshots/`. If the store keeps it, this withdraws it, so that nobody reads it again. A prune
 * deletes both later. Throws the store's other errors.
 */
export async function endNote(catalogue: Pick<Catalogue, "store" | "writeNote">, name: string): Promise<void> {
  if (await tryDelete(catalogue.store, name)) return;
  await catalogue.writeNote(withdrawalOf(name), {}).catch(ignoring("OBJECT_EXISTS"));
}
