import { claimPrefix, deleteLeftLeases } from "../leases/lease-objects.ts";
import { deleteOldRestores } from "../restores/restore-objects.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { deleteSpare, isWithdrawal, withdrawalOf, withdrawalSuffix } from "../store/deletions.ts";
import { listOwn, listOwnEnds } from "../store/object-names.ts";
import type { StoredObject } from "../store/store.ts";

type Store = Catalogue["store"];

/** Whoever writes a brief object deletes it within a minute, and nobody reads one of this age. */
const leftMs = 24 * 3_600_000;

/** Deletes what others had to leave, because they were killed or the store refused. Throws the store's errors. */
export async function deleteLeftovers(store: Store, now: Date): Promise<void> {
  await deleteLeftLeases(store);
  await deleteOldRestores(store, now);
  const isLeft = ({ modified }: StoredObject): boolean => +now - +modified > leftMs;
  for (const folder of ["confirmations/", claimPrefix]) {
    await deleteSpare(store, (await listOwn(store, folder)).filter(isLeft));
  }
  for (const prefix of ["clock-", "check-"]) {
    const trials = (await store.list(prefix)).filter(({ name }) => /^[a-z]+-[0-9a-f]{16}(?:$|\/)/.test(name));
    await deleteSpare(store, trials.filter(isLeft));
  }
  // A short listing has all notes.
  await deleteWithdrawn(store, (await listOwnEnds(store, "snapshots/")).objects);
}

/** A withdrawal goes last, or its note would count again. */
async function deleteWithdrawn(store: Store, notes: readonly StoredObject[]): Promise<void> {
  const names = new Set(notes.map(({ name }) => name));
  const gone = await deleteSpare(
    store,
    notes.filter(({ name }) => names.has(withdrawalOf(name))),
  );
  const isSpent = (note: string): boolean => gone.has(note) || !names.has(note);
  await deleteSpare(
    store,
    notes.filter((one) => isWithdrawal(one) && isSpent(one.name.slice(0, -withdrawalSuffix.length))),
  );
}
