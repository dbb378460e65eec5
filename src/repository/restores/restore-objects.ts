import { dayMs } from "../../time/duration.ts";
import { deleteSpare } from "../store/deletions.ts";
import { listOwn } from "../store/object-names.ts";
import type { Store, StoredObject } from "../store/store.ts";

/** The records of unfinished restores, and the plans of shards: see docs/design/runs.md and shards.md. */
export const restorePrefix = "restores/";

const keptMs = 7 * dayMs;

/** Deletes the objects of restores in which nothing has happened for a week. Throws the store's errors. */
export async function deleteOldRestores(store: Pick<Store, "list" | "delete">, now: Date): Promise<void> {
  const byRestore = Map.groupBy(await listOwn(store, restorePrefix), ({ name }) => name.split("-", 2).join());
  const old = [...byRestore.values()].filter((own) => own.every(({ modified }) => +now - +modified > keptMs));
  // A plan goes first, so that no shard joins what is half deleted.
  const isPlan = ({ name }: StoredObject): boolean => name.endsWith("-plan");
  const gone = await deleteSpare(store, old.flat().filter(isPlan));
  const planless = old.filter((own) => own.every((one) => !isPlan(one) || gone.has(one.name)));
  await deleteSpare(
    store,
    planless.flat().filter((one) => !isPlan(one)),
  );
}
