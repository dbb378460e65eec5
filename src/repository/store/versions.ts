import { withinSite } from "./site-folder.ts";
import { type ObjectVersion, type PickVersions, type Store, type StoredObject, unlessWithheld } from "./store.ts";

/** Two writers may rightly write these, and their content protects no backup. */
const shared = /^(?:leases\/|claims\/|shards\/|clock-|init-|check-|snapshots\/hold-)|-withdrawn$/;
/** These names are random or hashes. Others may come back after a deletion, with a new repository or a new copy. */
const neverReused = /^(?:packs|keys|attachments|reports)\//;

/** Whether a second version of this object must be somebody else's work. */
export const isWrittenOnce = (name: string): boolean => !shared.test(withinSite(name));

/**
 * Finds the version that Relight wrote, among those of one name, oldest first. Relight overwrites nothing, so that is the
 * first one, or a later one with the same content. Returns undefined if the object is deleted. Pure.
 */
export function findOriginalVersion(versions: readonly ObjectVersion[]): ObjectVersion | undefined {
  const last = versions.at(-1);
  if (last === undefined || last.isDeletion) return undefined;
  if (!isWrittenOnce(last.name)) return last;
  const since = neverReused.test(withinSite(last.name))
    ? 0
    : versions.findLastIndex(({ isDeletion }) => isDeletion) + 1;
  const [first = last, ...later] = versions.slice(since).filter(({ isDeletion }) => !isDeletion);
  // A copy onto itself is the usual way to change an object's tier.
  return later.findLast(({ tag, bytes }) => tag !== undefined && tag === first.tag && bytes === first.bytes) ?? first;
}

/** The prefix that lists an object with its neighbours: "packs/", or the name of an object in no folder. */
export const folderOf = (name: string): string => name.slice(0, name.lastIndexOf("/") + 1) || name;

export interface OriginalObject extends StoredObject {
  /** When somebody last put another version over it. */
  readonly overwritten?: Date | undefined;
}

/** Replaces each listed object that was overwritten with its original. Throws the store's errors. */
export async function withOriginals(
  { history }: Pick<Store, "history">,
  objects: readonly StoredObject[],
): Promise<readonly OriginalObject[]> {
  if (history === undefined) return objects;
  const originals = new Map<string, OriginalObject>();
  const ifOverwritten: PickVersions = (versions) => {
    const original = findOriginalVersion(versions);
    const last = versions.at(-1);
    return original && last && original !== last ? [original, last] : [];
  };
  for (const folder of new Set(objects.flatMap(({ name }) => (isWrittenOnce(name) ? folderOf(name) : [])))) {
    const listed = await history.list(folder, ifOverwritten);
    if (listed === undefined) return objects;
    for (const [name, [original, last]] of Map.groupBy(listed, ({ name }) => name)) {
      if (original) originals.set(name, { ...original, overwritten: last?.modified });
    }
  }
  return objects.map((object) => originals.get(object.name) ?? object);
}

/**
 * The wanted names whose content a bucket with versions still stores, even if they were deleted. Empty if the store keeps
 * no versions, or this user may not list them. Throws the store's other errors.
 */
export async function listVersionedNames(
  { history }: Pick<Store, "history">,
  prefix: string,
  isWanted: (name: string) => boolean,
): Promise<readonly string[]> {
  const pick: PickVersions = (versions) =>
    versions.filter(({ name, isDeletion }) => !isDeletion && isWanted(name)).slice(0, 1);
  const versions = await history?.list(prefix, pick).catch(unlessWithheld);
  return versions?.map(({ name }) => name) ?? [];
}
