import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { type HandedOver, isHandedOver, isSetAside, type SetAside } from "./set-aside.ts";
import { isOfAllSites, siteFolder, withinSite } from "./site-folder.ts";
import { type ByteRange, type Pace, putBrief, type Store, type StoredObject } from "./store.ts";

/** Where a site's objects are. */
export interface SitePlace {
  /** Counts from 1. */
  readonly number: number;
  /** Objects that 1.0.0 has copied to another site and could not delete here. They are hidden. */
  readonly aside?: HandedOver | undefined;
  /** What other servers have stored as this site. It is no part of the site's history. */
  readonly setAside?: readonly SetAside[] | undefined;
  /** The sites whose backups were restored into this one. The note of a killed merge names packs of those. */
  readonly restoredFrom?: readonly number[] | undefined;
}

/**
 * The store as one site sees it: a repository of its own, which shares only the configuration, the keys and the list
 * of sites. So no command can mix two sites, and no release deletes what it does not know.
 */
export function siteStore(store: Store, { number, aside, setAside = [], restoredFrom = [] }: SitePlace): Store {
  const { listEnds, lookUp, renewLocks, rules, history, archive } = store;
  const folder = siteFolder(number);
  const isGone = aside && isHandedOver(aside);
  const isHidden = (name: string): boolean => isGone?.(name) || isSetAside(setAside, name);
  const stored = (name: string): string => (isOfAllSites(name) ? name : folder + name);
  const outer = <One extends StoredObject>(object: One): One => ({ ...object, name: stored(object.name) });
  const inner = <One extends StoredObject>(object: One): One =>
    folder === "" ? object : { ...object, name: withinSite(object.name) };
  const isOwn = ({ name }: StoredObject): boolean => stored(withinSite(name)) === name && !isHidden(withinSite(name));
  const own = <One extends StoredObject>(objects: readonly One[]): readonly One[] => objects.filter(isOwn).map(inner);
  const listed = (prefix: string): string => (prefix === "" ? "" : stored(prefix));
  const getElsewhere = async (name: string, range?: ByteRange, pace?: Pace): Promise<Uint8Array | undefined> => {
    for (const other of name.startsWith("packs/") ? restoredFrom : []) {
      const bytes = await store.get(siteFolder(other) + name, range, pace).catch(ignoring("OBJECT_MISSING"));
      if (bytes) return bytes;
    }
    return undefined;
  };
  return {
    address: store.address,
    flags: store.flags,
    asOf: store.asOf,
    now: () => store.now(),
    list: async (prefix, after, isKnown) =>
      own(await store.list(listed(prefix), after && stored(after), isKnown && ((name) => isKnown(withinSite(name))))),
    ...(listEnds && {
      listEnds: async (prefix, count) => {
        const ends = await listEnds.call(store, stored(prefix), count);
        // A short listing that lacks some names would pass for a whole one.
        return own(ends.some(({ name }) => isHidden(withinSite(name))) ? await store.list(stored(prefix)) : ends);
      },
    }),
    ...(lookUp && {
      lookUp: async (names) => {
        const found = await lookUp.call(store, names.map(stored));
        return new Map([...found].map(([name, object]) => [withinSite(name), object && inner(object)]));
      },
    }),
    get: (name, range, pace) =>
      store.get(stored(name), range, pace).catch(async (error: unknown) => {
        const bytes = isRelightError(error, "OBJECT_MISSING") && (await getElsewhere(name, range, pace));
        if (!bytes) throw error;
        return bytes;
      }),
    put: async (name, bytes, pace) => {
      if (name.startsWith("snapshots/") && isSetAside(setAside, name)) throw datedIntoSetAside(name);
      await store.put(stored(name), bytes, pace);
    },
    putBrief: (name, bytes) => putBrief(store, stored(name), bytes),
    delete: (name) => store.delete(stored(name)),
    ...(renewLocks && {
      renewLocks: (isNeeded, now) => renewLocks.call(store, (object) => isOwn(object) && isNeeded(inner(object)), now),
    }),
    ...(rules && { rules: rules.bind(store) }),
    history: history && {
      list: (prefix, pick = (all) => all) =>
        history.list(listed(prefix), (versions) => (versions.some(isOwn) ? pick(own(versions)) : [])),
      get: (object, range, pace) => history.get(outer(object), range, pace),
    },
    archive: archive && {
      stateOf: (object) => archive.stateOf(outer(object)),
      thaw: (object, days) => archive.thaw(outer(object), days),
    },
  };
}

const datedIntoSetAside = (name: string): RelightError =>
  new RelightError(
    "STORE_FAILED",
    `cannot write ${name}: snapshots from this time range were set aside by a site move`,
    {
      hint: "If the snapshot is from the site's previous servers, copy it to another repository. Otherwise, check the storage server's clock.",
    },
  );
