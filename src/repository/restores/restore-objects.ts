import { dayMs } from "../../time/duration.ts";
import { deleteSpare } from "../store/deletions.ts";
import { listOwn } from "../store/object-names.ts";
import type { Store, StoredObject } from "../store/store.ts";

/** The records of unfinished restores, and the plans of shards: see docs/design/runs.md and shards.md. */
export const restorePrefix = "restores/";

const keptMs = 7 * dayMs;

/** Deletes the objects of restores in which nothing has happened for a week. Throws the store's errors. */
export async function deleteOldRestores(store: Pick<Store, "list" | "delete">, now: Date): Promise<void> {
  const byRestore = Map.groupBy(await listOwn(store, restorePrefix), restoreIdOf);
  const isOld = ({ modified }: StoredObject): boolean => now.getTime() - modified.getTime() > keptMs;
  const abandoned = [...byRestore.values()].filter((objects) => objects.every(isOld));

  // The plan goes first, so that no shard joins a half-deleted restore. If the plan is locked, the rest stays too.
  const deletedPlans = await deleteSpare(store, abandoned.flat().filter(isPlan));
  const isRemainingPlan = (object: StoredObject): boolean => isPlan(object) && !deletedPlans.has(object.name);
  const withoutPlan = abandoned.filter((objects) => !objects.some(isRemainingPlan));
  const orphans = withoutPlan.flat().filter((object) => !isPlan(object));
  await deleteSpare(store, orphans);
}

/** The objects of one restore share the first two parts of their names. */
const restoreIdOf = ({ name }: StoredObject): string => name.split("-", 2).join();

const isPlan = ({ name }: StoredObject): boolean => name.endsWith("-plan");
