import type { ByteRange, ObjectVersion, Pace, StoredObject, StoreHistory } from "../store.ts";
import { isWrittenOnce, originalOf } from "../versions.ts";
import type { Listing, RemoteBucket } from "./remote-bucket.ts";
import { type ListedObject, type Lock, RemoteFailure, unlessReason } from "./remote-service.ts";

/** How many look-ups of originals are remembered. */
const keptOriginals = 10_000;

export interface RemoteVersion extends ObjectVersion {
  readonly lock?: Lock | undefined;
}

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
    const hasOld = ({ objects }: Listing): boolean => objects.some(({ ended }) => ended !== undefined);
    try {
      const listing = await bucket.list(prefix, { withVersions: true });
      const keepsVersions =
        hasOld(listing) ||
        (await bucket.connection.run(({ service, signal }) => service.keepsVersions(bucket.at("").key, signal))) ||
        // Old versions stay when somebody switches versioning off.
        (prefix !== "" && hasOld(await bucket.list("", { withVersions: true })));
      return keepsVersions ? versionsOf(listing, bucket.stored).map(({ lock: _lock, ...one }) => one) : undefined;
    } catch (failure) {
      return bucket.fail()(failure);
    }
  }

  async get({ name, version }: ObjectVersion, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    return await this.#bucket.bytesOf(this.#bucket.at(name, version), range, pace).catch(this.#bucket.fail(name));
  }

  /** The version that Relight wrote, of each object that is not deleted. Throws a RemoteFailure. */
  async originals(): Promise<readonly RemoteVersion[]> {
    const versions = versionsOf(await this.#bucket.list("", { withVersions: true }), this.#bucket.stored);
    return [...Map.groupBy(versions, ({ name }) => name).values()].flatMap((own) => originalOf(own) ?? []);
  }

  /** Reads as `Store.get` promises. With versions, the first read of an object costs a listing. Throws a RemoteFailure. */
  async getOriginal(name: string, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    const bucket = this.#bucket;
    const newest = await bucket.read(bucket.at(name), range, pace).catch((failure: unknown) => {
      // The version on top may be too short, archived, or encrypted with somebody else's key.
      unlessReason("past the end", "archived", "permission", "other")(failure);
      return failure as RemoteFailure;
    });
    const isFailure = newest instanceof RemoteFailure;
    const original = await (isFailure ? this.#lookUp(name) : this.#remembered(name, newest.version));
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
    const listing = await this.#bucket.list(name, { withVersions: true }).catch(unlessReason("permission"));
    const versions = listing ? versionsOf(listing, this.#bucket.stored).filter((one) => one.name === name) : [];
    const original = originalOf(versions)?.version;
    return original === (read ?? versions.at(-1)?.version) ? undefined : original;
  }
}

/**
 * Turns a listing of versions into writes and deletions. A deletion whose time is unknown gets the latest time that is
 * possible, so that the object is there at every earlier one. Pure.
 */
export function versionsOf(
  { objects, date = new Date() }: Listing,
  stored: (object: ListedObject) => StoredObject,
): readonly RemoteVersion[] {
  return [...Map.groupBy(objects, ({ key }) => key).values()].flatMap((versions) =>
    versions.flatMap((object, at): readonly RemoteVersion[] => {
      const { key, version = "", tag, lock, ended, created } = object;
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
