import { ignoring } from "../../errors.ts";
import type { Store, StoredObject } from "./store.ts";

type Deleting = Pick<Store, "delete">;

/** For a caller that can go on if the object stays. Returns whether it is gone. Throws the store's other errors. */
export async function tryDelete(store: Deleting, name: string): Promise<boolean> {
  return (await store.delete(name).then(() => true, ignoring("DELETION_REFUSED"))) ?? false;
}

const concurrency = 8;

/**
 * Deletes objects that only take space, oldest first, and returns the names that are gone. Locks end by age, so it stops
 * when several in a row are refused: its cost does not grow with what the store keeps. Throws the store's other errors.
 */
export async function deleteSpare(
  store: Deleting,
  objects: readonly Pick<StoredObject, "name" | "modified">[],
  signal?: AbortSignal,
): Promise<ReadonlySet<string>> {
  const names = objects.toSorted((a, b) => +a.modified - +b.modified).map(({ name }) => name);
  const gone = new Set<string>();
  for (let from = 0; from < names.length; from += concurrency) {
    signal?.throwIfAborted();
    const batch = names.slice(from, from + concurrency);
    const areGone = await Promise.all(batch.map((name) => tryDelete(store, name)));
    if (!areGone.includes(true)) break;
    for (const name of batch.filter((_, at) => areGone[at])) gone.add(name);
  }
  return gone;
}

export const withdrawalSuffix = "-withdrawn";

/** The object that ends another one, which the store does not delete. Only its name counts. */
export const withdrawalOf = (name: string): string => name + withdrawalSuffix;

export const isWithdrawal = ({ name }: Pick<StoredObject, "name">): boolean => name.endsWith(withdrawalSuffix);

/** Leaves out withdrawals, and the objects that they end. Pure. */
export function withoutWithdrawn(objects: readonly StoredObject[]): readonly StoredObject[] {
  const withdrawals = new Set(objects.filter(isWithdrawal).map(({ name }) => name));
  return objects.filter(({ name }) => !withdrawals.has(name) && !withdrawals.has(withdrawalOf(name)));
}
