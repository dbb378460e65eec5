import { systemClock } from "../../../system/clock.ts";
import type { ByteRange, ObjectVersion, Pace, PickVersions, StoredObject, StoreHistory } from "../store.ts";
import { findOriginalVersion, folderOf, isWrittenOnce } from "../versions.ts";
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

  async list(prefix: string, pick: PickVersions = (all) => all): Promise<readonly ObjectVersion[] | undefined> {
    const bucket = this.#bucket;
    try {
      const picked: ObjectVersion[] = [];
      let isVersioned = false;
      for await (const listing of bucket.versions(prefix)) {
        isVersioned ||= listing.isVersioned || hasOld(listing);
        const versions = versionsOf(listing, bucket.stored).map(({ lock: _lock, ...one }) => one);
        for (const one of pick(versions)) picked.push(withoutPage(one));
      }
      return isVersioned || (await this.#keepsVersions(prefix)) ? picked : undefined;
    } catch (failure) {
      return failure instanceof RemoteFailure && failure.reason === "no versions" ? undefined : bucket.fail()(failure);
    }
  }

  async #keepsVersions(prefix: string): Promise<boolean> {
    const bucket = this.#bucket;
    const setting = await bucket.connection.run(({ service, signal }) => service.versioning(bucket.at("").key, signal));
    if (setting !== "off") return setting === "on";
    // Old versions stay when somebody switches versioning off.
    for await (const listing of prefix === "" ? [] : bucket.versions("")) if (hasOld(listing)) return true;
    return false;
  }

  async get({ name, version }: ObjectVersion, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    return await this.#bucket.bytesOf(this.#bucket.at(name, version), range, pace).catch(this.#bucket.fail(name));
  }

  /** For each object of a sorted list, the version that Relight wrote, with its lock. Throws a RemoteFailure. */
  async originals(objects: readonly StoredObject[]): Promise<readonly LockedObject[]> {
    const originals = new Map<string, LockedObject>(objects.map((object) => [object.name, object]));
    // The folders of leases are left out, and so is the old part of the log: their old versions pile up.
    for (const [folder, [first]] of Map.groupBy(objects, ({ name }) => folderOf(name))) {
      for await (const versions of this.#versions(folder, folder.endsWith("logs/") ? first?.name : undefined)) {
        const original = findOriginalVersion(versions);
        if (!original || !originals.has(original.name)) continue;
        originals.set(original.name, withoutPage({ ...original, isOverwritten: original !== versions.at(-1) }));
      }
    }
    return [...originals.values()];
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
    const listed = await Array.fromAsync(this.#versions(name)).catch(unlessReason("permission"));
    const versions = listed?.find(([one]) => one?.name === name) ?? [];
    const original = findOriginalVersion(versions)?.version;
    return original === (read ?? versions.at(-1)?.version) ? undefined : original;
  }

  /** Yields those of one name at a time. */
  async *#versions(prefix: string, from?: string): AsyncGenerator<readonly RemoteVersion[]> {
    try {
      for await (const listing of this.#bucket.versions(prefix, from)) yield versionsOf(listing, this.#bucket.stored);
    } catch (failure) {
      unlessReason("no versions")(failure);
    }
  }
}

const hasOld = ({ objects }: Listing): boolean => objects.some(({ ended }) => ended !== undefined);

/** A parsed string keeps the whole text of its page in memory. A copy does not. */
const withoutPage = <One>(version: One): One => structuredClone(version);

/**
 * Turns the versions of one key into writes and deletions. A deletion whose time is unknown gets the latest time that is
 * possible, so that the object is there at every earlier one. Pure.
 */
function versionsOf(
  { objects, date = new Date(systemClock.now()) }: Listing,
  stored: (object: ListedObject) => StoredObject,
): readonly RemoteVersion[] {
  return objects.flatMap((object, at): readonly RemoteVersion[] => {
    const { key, version = "", tag, lock, ended, created } = object;
    if (object.isDeletion) return [{ ...stored(object), version, isDeletion: true }];
    const written = { ...stored(object), version, tag, lock };
    const next = objects[at + 1];
    if (ended === undefined) return [written];
    // Without a time, only an unchanged time of creation shows that the object was replaced, and not made anew.
    const isReplaced =
      next && (ended === "unknown" ? created && +created === Number(next.created) : ended >= next.modified);
    if (isReplaced) return [written];
    const deleted = stored({ key, bytes: 0, modified: ended === "unknown" ? (next?.modified ?? date) : ended });
    return [written, { ...deleted, version: `${version} deleted`, isDeletion: true }];
  });
}
