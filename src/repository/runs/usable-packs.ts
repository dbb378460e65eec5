import { inParallel } from "../../system/in-parallel.ts";
import { lookUpPacks } from "../packs/pack-objects.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { latestEntries } from "../snapshots/latest-entries.ts";
import type { Shard } from "../snapshots/shard.ts";
import { packsOf } from "../snapshots/snapshot.ts";
import type { StoredObject } from "../store/store.ts";
import { duePacks, readPruneNotes } from "./prune-notes.ts";

/** Packs that exist and that no prune may delete yet, with their objects as far as the store was asked. */
export type UsablePacks = ReadonlyMap<string, StoredObject | undefined>;

export const isArchived = (pack: StoredObject | undefined): boolean => pack?.archiveTier?.isCertain === true;

export interface PackSearch {
  /** By the store's clock. */
  readonly now: Date;
  /** The store is asked for the packs from this id on, as far as a fixed effort reaches. */
  readonly from: string;
  /** The packs of the latest backups, if the caller has just read them. */
  readonly latest?: ReadonlySet<string> | undefined;
  /** Only the latest backups of this shard are read. */
  readonly shard?: Shard | undefined;
}

/** For more packs than this, one listing is better than a request for each. */
const maxSingly = 64;
const concurrency = 8;

/**
 * Finds the usable ones among the given packs. No prune deletes a pack while a snapshot names it, so the latest backups
 * vouch for those that the store was not asked for. Throws the store's errors.
 */
export async function usablePacks(
  catalogue: Catalogue,
  packs: ReadonlySet<string>,
  search: PackSearch,
): Promise<UsablePacks> {
  // The order matters: a prune deletes its note after the packs.
  const unread: Date[] = [];
  const notes = await readPruneNotes(catalogue, ({ modified }) => unread.push(modified));
  const doomed = duePacks(notes, search.now);
  const wanted = [...packs].filter((pack) => !doomed.has(pack));
  const found = unread.length === 0 ? await lookUp(catalogue, wanted, search) : undefined;
  if (found) return found;
  const all = (await catalogue.packs()).filter(({ id }) => !doomed.has(id));
  // A note that cannot be read may list any older pack. But no prune deletes one that the latest backups need.
  const needed = unread.length > 0 ? await latestPacks(catalogue) : undefined;
  const safe = all.filter(({ id, modified }) => needed?.has(id) || unread.every((noted) => modified >= noted));
  return new Map(safe.map((pack) => [pack.id, pack]));
}

const latestPacks = async (catalogue: Catalogue, shard?: Shard): Promise<ReadonlySet<string>> =>
  packsOf({ streams: [...(await latestEntries(catalogue, undefined, shard)).values()] });

/** Returns undefined if a listing is needed. */
async function lookUp(
  catalogue: Catalogue,
  packs: readonly string[],
  { from, latest, shard }: PackSearch,
): Promise<UsablePacks | undefined> {
  const { store } = catalogue;
  if (store.lookUp === undefined) return undefined;
  const found = new Map<string, StoredObject | undefined>();
  const open = new Set(packs);
  const ask = async (ids: readonly string[]): Promise<void> => {
    if (ids.length === 0) return;
    for (const [id, object] of await lookUpPacks(store, ids)) {
      open.delete(id);
      if (object) found.set(id, object);
    }
  };
  const sorted = packs.toSorted();
  await ask([...sorted.filter((id) => id >= from), ...sorted.filter((id) => id < from)]);
  if (open.size === 0) return found;
  // Where one pack is missing or archived, others are likely to be.
  if (found.size + open.size < packs.length || [...found.values()].some(isArchived)) return undefined;
  for (const id of latest ?? (await latestPacks(catalogue, shard))) if (open.delete(id)) found.set(id, undefined);
  if (open.size > maxSingly) return undefined;
  await inParallel([...open], concurrency, (id) => ask([id]));
  return found;
}
