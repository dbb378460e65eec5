import { listLog } from "../log/log-names.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { withoutWithdrawn } from "../store/deletions.ts";
import { listOwn } from "../store/object-names.ts";
import type { StoredObject } from "../store/store.ts";

/** No backup needs notes, reports, holds or leases. If a store refused to delete one, a new lock would keep it for ever. */
const lastingKinds =
  /^(?:config$|site-list\/|sites\/|packs\/|logs\/|snapshots\/(?:\d|clock-|(?:release|expired)-[0-9a-f]+$))/;

/** Tells which objects get new locks. `spare`: the names that no wanted backup needs. Throws the store's errors. */
export async function findLasting(
  { store }: Catalogue,
  spare: Iterable<string>,
): Promise<(object: StoredObject) => boolean> {
  const keys = new Set(withoutWithdrawn(await listOwn(store, "keys/")).map(({ name }) => name));
  const ending = new Set([...spare, ...(await listLog(store)).covered.map(({ object }) => object.name)]);
  return ({ name }) => keys.has(name) || (lastingKinds.test(name) && !ending.has(name));
}
