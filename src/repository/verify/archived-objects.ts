import { ignoring } from "../../errors.ts";
import type { Context } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { packPrefix } from "../packs/pack-writer.ts";
import { packIdOf } from "../packs/trimmed-pack.ts";
import { listOwn } from "../store/object-names.ts";
import { withinSite } from "../store/site-folder.ts";
import { type ArchiveState, type Store, type StoredObject, smallRequestConcurrency } from "../store/store.ts";
import { type OriginalObject, withOriginals } from "../store/versions.ts";

/** Lists the repository's objects as Relight wrote them. A user who may not list versions gets the newest ones. */
export async function listOriginals(store: Store, prefix: string): Promise<readonly OriginalObject[]> {
  const listed = await listOwn(store, prefix);
  return (await withOriginals(store, listed).catch(ignoring("STORE_DENIED"))) ?? listed;
}

/** Asks for the state of each object that is listed in an archive tier. Throws the store's errors. */
export async function archiveStates(
  { archive }: Store,
  objects: readonly StoredObject[],
  signal?: AbortSignal,
): Promise<ReadonlyMap<StoredObject, ArchiveState>> {
  const states = new Map<StoredObject, ArchiveState>();
  const listed = objects.filter(({ archiveTier }) => archiveTier !== undefined);
  await inParallel(listed, smallRequestConcurrency, async (object) => {
    signal?.throwIfAborted();
    // It may have been deleted since it was listed.
    const state = await archive?.stateOf(object).catch(ignoring("OBJECT_MISSING"));
    if (state) states.set(object, state);
  });
  return states;
}

export interface ThawOptions extends Context {
  /** How long the objects stay readable. */
  readonly days: number;
  /** Other packs stay in the archive. Default: all are thawed. */
  readonly packs?: ReadonlySet<string> | undefined;
  readonly dryRun?: boolean | undefined;
  readonly onProgress?: ((done: number, total: number) => void) | undefined;
}

export interface ObjectCount {
  readonly objects: number;
  readonly bytes: number;
}

export interface ThawResult {
  /** Objects whose thaw begins now. */
  readonly begun: ObjectCount;
  /** Objects whose thaw was under way. */
  readonly thawing: ObjectCount;
  /** Objects in an archive tier that can be read already. */
  readonly readable: ObjectCount;
}

/** Asks the store to make archived objects readable, and does not wait. It needs no key. Throws the store's errors. */
export async function thawObjects(
  store: Store,
  { days, packs, dryRun, signal, onProgress }: ThawOptions,
): Promise<ThawResult> {
  const isWanted = ({ name }: StoredObject): boolean =>
    !packs || !withinSite(name).startsWith(packPrefix) || packs.has(packIdOf(withinSite(name)));
  const states = await archiveStates(store, (await listOriginals(store, "")).filter(isWanted), signal);
  const inState = (wanted: ArchiveState): readonly StoredObject[] =>
    [...states.keys()].filter((one) => states.get(one) === wanted);
  const archived = inState("archived");
  let done = 0;
  await inParallel(dryRun ? [] : archived, smallRequestConcurrency, async (object) => {
    signal?.throwIfAborted();
    await store.archive?.thaw(object, days).catch(ignoring("OBJECT_MISSING"));
    onProgress?.(++done, archived.length);
  });
  return { begun: countOf(archived), thawing: countOf(inState("thawing")), readable: countOf(inState("readable")) };
}

const countOf = (objects: readonly StoredObject[]): ObjectCount => ({
  objects: objects.length,
  bytes: objects.reduce((sum, { bytes }) => sum + bytes, 0),
});
