import { systemClock } from "../../../system/clock.ts";
import type { ByteRange, ObjectVersion, Pace, StoredObject, StoreHistory } from "../store.ts";
import { folderOf, isWrittenOnce, originalOf } from "../versions.ts";
import type { FindBetter, Listing, RemoteBucket } from "./remote-bucket.ts";
import { type ListedObject, type Lock, RemoteFailure, unlessReason } from "./remote-service.ts";

/** How many look-ups of originals are remembered. */
const keptOriginals = 10_000;

export interface LockedObject extends StoredObject {
  /** Undefined also if the service's listings show no locks. */
  readonly lock?: Lock | undefined;
  readonly isOverwritten?: boolean;
}

type RemoteVersion = ObjectVersion & LockedObject;

/** The versions in a bucket. Locks protect versions, so anybody who may write can put a new one on top. */
export class RemoteHistory implements StoreHistory {
  readonly #bucket: RemoteBucket;
  /** By name and newest version: the original's id, or undefined if the newest one is the original. */
  readonly #originals = new Map<string, Promise<string | undefined>>();

  constructor(bucket: RemoteBucket) {
    this.#bucket = bucket;
  }

  async list(prefix: string): Promise<readonly ObjectVersion[] | undefined> {
    const bucket = this.#bucket;
    try {
      const listing = await bucket.list(prefix, { withVersions: true }).catch(unlessReason("no versions"));
      if (listing === undefined || !(await this.#keepsVersions(prefix, listing))) return undefined;
      return versionsOf(listing, bucket.stored).map(({ lock: _lock, ...one }) => one);
    } catch (failure) {
      return bucket.fail()(failure);
    }
  }

  async #keepsVersions(prefix: string, listing: Listing): Promise<boolean> {
    const bucket = this.#bucket;
    const hasOld = ({ objects }: Listing): boolean => objects.some(({ ended }) => ended !== undefined);
    if (listing.isVersioned || hasOld(listing)) return true;
    const setting = await bucket.connection.run(({ service, signal }) => service.versioning(bucket.at("").key, signal));
    if (setting !== "off") return setting === "on";
    // Old versions stay when somebody switches versioning off.
    return prefix !== "" && hasOld(await bucket.list("", { withVersions: true }));
  }

  async get({ name, version }: ObjectVersion, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    return await this.#bucket.bytesOf(this.#bucket.at(name, version), range, pace).catch(this.#bucket.fail(name));
  }

  /** For each object, the version that Relight wrote, with its lock. Throws a RemoteFailure. */
  async originals(objects: readonly StoredObject[]): Promise<readonly LockedObject[]> {
    const originals = new Map<string, LockedObject>();
    // The folders of leases are left out, where old versions may pile up.
    for (const folder of new Set(objects.map(({ name }) => folderOf(name)))) {
      for (const [name, versions] of Map.groupBy(await this.#versions(folder), ({ name }) => name)) {
        const original = originalOf(versions);
        if (original) originals.set(name, { ...original, isOverwritten: original !== versions.at(-1) });
      }
    }
    return objects.map((object) => originals.get(object.name) ?? object);
  }

  /** Reads as `Store.get` promises. With versions, the first read of an object costs a listing. Throws a RemoteFailure. */
  async getOriginal(name: string, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    const bucket = this.#bucket;
    const findOriginal: FindBetter = (version) => this.#remembered(name, version);
    const newest = await bucket.read(bucket.at(name), range, pace, findOriginal).catch((failure: unknown) => {
      // The version on top may be too short, archived, or encrypted with somebody else's key.
      unlessReason("past the end", "archived", "permission", "other")(failure);
      return failure as RemoteFailure;
    });
    const isFailure = newest instanceof RemoteFailure;
    const original = await (isFailure ? this.#lookUp(name) : newest.better);
    if (original !== undefined) return await bucket.bytesOf(bucket.at(name, original), range, pace);
    return isFailure ? (unlessReason("past the end")(newest) ?? new Uint8Array()) : newest.bytes;
  }

  async #remembered(name: string, newest: string | undefined): Promise<string | undefined> {
    if (newest === undefined) return undefined;
    const key = `${name} ${newest}`;
    if (this.#originals.size >= keptOriginals) this.#originals.clear();
    const found = this.#originals.get(key) ?? this.#lookUp(name, newest);
    this.#originals.set(key, found);
    found.catch(() => this.#originals.delete(key));
    return await found;
  }

  /** Returns the id of the original, if that is not the version that was read. */
  async #lookUp(name: string, read?: string): Promise<string | undefined> {
    if (!isWrittenOnce(name)) return undefined;
    const listed = await this.#versions(name).catch(unlessReason("permission"));
    const versions = listed?.filter((one) => one.name === name) ?? [];
    const original = originalOf(versions)?.version;
    return original === (read ?? versions.at(-1)?.version) ? undefined : original;
  }

  async #versions(prefix: string): Promise<readonly RemoteVersion[]> {
    const listing = await this.#bucket.list(prefix, { withVersions: true }).catch(unlessReason("no versions"));
    return listing ? versionsOf(listing, this.#bucket.stored) : [];
  }
}

/**
 * Turns a listing of versions into writes and deletions. A deletion whose time is unknown gets the latest time that is
 * possible, so that the object is there at every earlier one. Pure.
 */
function versionsOf(
  { objects, date = new Date(systemClock.now()) }: Listing,
  stored: (object: ListedObject) => StoredObject,
): readonly RemoteVersion[] {
  return [...Map.groupBy(objects, ({ key }) => key).values()].flatMap((versions) =>
    versions.flatMap((object, at): readonly RemoteVersion[] => {
      const { key, version = "", tag, lock, ended, created } = object;
      if (object.isDeletion) return [{ ...stored(object), version, isDeletion: true }];
      const written = { ...stored(object), version, tag, lock };
      const next = versions[at + 1];
      if (ended === undefined) return [written];
      // Without a time, only an unchanged time of creation shows that the object was replaced, and not made anew.
      const isReplaced =
        next && (ended === "unknown" ? created && +created === Number(next.created) : ended >= next.modified);
      if (isReplaced) return [written];
      const deleted = stored({ key, bytes: 0, modified: ended === "unknown" ? (next?.modified ?? date) : ended });
      return [written, { ...deleted, version: `${version} deleted`, isDeletion: true }];
    }),
  );
}
