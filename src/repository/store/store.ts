import { isRelightError, RelightError } from "../../errors.ts";
import type { BucketRules } from "./bucket-rules.ts";

export interface StoredObject {
  readonly name: string;
  readonly bytes: number;
  /** When it was written, by the store's clock. */
  readonly modified: Date;
  /** Set in a tier whose objects must be thawed before they are read, such as Glacier. */
  readonly archiveTier?: ArchiveTier | undefined;
  /** Set if one version of the object is meant, and not whichever is the newest. */
  readonly version?: string | undefined;
}

export interface ArchiveTier {
  /** The store's own word: "DEEP_ARCHIVE". */
  readonly name: string;
  /** False if the tier archives only some of its objects, and a listing does not say which. */
  readonly isCertain: boolean;
}

/** One write or deletion of an object. */
export interface ObjectVersion extends StoredObject {
  readonly version: string;
  /** The object was deleted at `modified`. */
  readonly isDeletion?: boolean | undefined;
  /** Versions with the same tag have the same content. */
  readonly tag?: string | undefined;
}

/** Gets all versions of one name, oldest first. */
export type PickVersions = (versions: readonly ObjectVersion[]) => readonly ObjectVersion[];

/** The versions that a store keeps of objects that were deleted or overwritten. */
export interface StoreHistory {
  /**
   * Lists what `pick` returns for each name, so its memory does not grow with the others. Returns undefined if this place
   * keeps no versions.
   */
  list(prefix: string, pick?: PickVersions): Promise<readonly ObjectVersion[] | undefined>;
  /** Reads one version, like `Store.get`. */
  get(object: ObjectVersion, range?: ByteRange, pace?: Pace): Promise<Uint8Array>;
}

export type ArchiveState = "readable" | "archived" | "thawing";

/** Works on objects that are listed with an `archiveTier`. Both methods throw OBJECT_MISSING. */
export interface StoreArchive {
  /** Asks for the state, without reading the object. */
  stateOf(object: StoredObject): Promise<ArchiveState>;
  /** Begins to make the object readable for at least `days`, which takes hours. A thaw under way is no error. */
  thaw(object: StoredObject, days: number): Promise<void>;
}

export interface RenewedLocks {
  /** How many objects are now locked for the store's whole retention. */
  readonly renewed: number;
  /** What the store's settings or this user's permissions rule out, and how to change that. Nothing has failed. */
  readonly warning?: string | undefined;
}

/** A part of an object, in bytes. */
export interface ByteRange {
  readonly offset: number;
  readonly length: number;
}

/**
 * Stores objects under names such as "packs/5f1c". An object never changes. Once `put` has returned, `get` and `list`
 * must show it to every process. Calls may overlap, also from several hosts. The optional `pace` limits the transfer
 * rate.
 *
 * An unusable store throws STORE_FAILED, STORE_DENIED or BUCKET_NOT_FOUND. A directory throws FILE_SYSTEM. After such
 * an error, a `put` or a `delete` may have taken effect or not. A refusal to give an object out is STORE_DENIED or
 * OBJECT_ARCHIVED, and never OBJECT_MISSING: callers take a missing object for damage.
 */
export interface Store {
  /** A path, or "s3://bucket/prefix". It has the server if it was typed with one, and must not contain a secret. */
  readonly address: string;
  /** The flags that a suggested command needs beside the address to open the same store. */
  readonly flags?: readonly string[] | undefined;
  /**
   * Lists all objects whose names begin with `prefix`, sorted by name. It may leave out the names up to `after`, and those
   * that the caller knows.
   */
  list(prefix: string, after?: string, isKnown?: (name: string) => boolean): Promise<readonly StoredObject[]>;
  /**
   * Like `list`, but of the names that go on with a time ("20261218T170500.123Z") it may leave out all but the first and
   * the last `count`. Its effort must not depend on how many it leaves out.
   */
  listEnds?(prefix: string, count: number): Promise<readonly StoredObject[]>;
  /**
   * Looks for objects of one folder: the first name, and as many others as a fixed effort allows. The result has each
   * name that was looked for, with undefined for a missing object.
   */
  lookUp?(names: readonly string[]): Promise<ReadonlyMap<string, StoredObject | undefined>>;
  /**
   * Reads an object or a range of it. A range past the end returns fewer bytes. If somebody has put another version over
   * the object, it reads the original, as long as the store has that. The caller may free a buffer that has only a range.
   * Throws OBJECT_MISSING, OBJECT_ARCHIVED.
   */
  get(name: string, range?: ByteRange, pace?: Pace): Promise<Uint8Array>;
  /**
   * Writes an object whole and durably, or not at all. Throws OBJECT_EXISTS if the name is taken. Two writers of one
   * name at the same moment may both succeed if the store has no conditional writes, so no caller may rely on that.
   * After a success the caller may overwrite `bytes`, so a store must not keep them, nor finish an abandoned attempt.
   */
  put(name: string, bytes: Uint8Array, pace?: Pace): Promise<void>;
  /**
   * Like `put`, for an object that is deleted within a minute. A store with versions or locks tries not to keep it. A
   * store without conditional writes replaces an object of the same name.
   */
  putBrief?(name: string, bytes: Uint8Array): Promise<void>;
  /**
   * Returns only when the object is gone, or was missing. Throws DELETION_REFUSED if the store keeps it, because of a lock
   * or a missing permission. A store with versions may keep its content: see `history`.
   */
  delete(name: string): Promise<void>;
  /**
   * Renews the locks of needed objects from `now`, if the store locks objects. Throws LOCKS_NOT_RENEWED, with
   * `renewed` in its context, if the store has locks that can be renewed, and a needed object is left without a new one.
   */
  renewLocks?(isNeeded: (object: StoredObject) => boolean, now: Date): Promise<RenewedLocks>;
  /** Only for buckets: reads the settings that delete or move objects. */
  rules?(): Promise<BucketRules>;
  /** Reads the store's clock, which decides the age of objects. */
  now(): Promise<Date>;
  /** Set if this is the store as it was at an earlier time. It cannot be changed. */
  readonly asOf?: Date | undefined;
  /** Only for kinds of store that can keep versions. */
  readonly history?: StoreHistory | undefined;
  /** Only for kinds of store that have archive tiers. */
  readonly archive?: StoreArchive | undefined;
}

/** Small requests in flight. A bucket's latency, not its bandwidth, limits thousands of them. The S3 client has 50 sockets. */
export const smallRequestConcurrency = 48;

export const putBrief = (store: Pick<Store, "put" | "putBrief">, name: string, bytes: Uint8Array): Promise<void> =>
  store.putBrief?.(name, bytes) ?? store.put(name, bytes);

/** Whether a name goes on with a time after the prefix. Such names sort before those of notes. */
export const isDated = (name: string, prefix: string): boolean => /^\d{8}T\d{6}\./.test(name.slice(prefix.length));

export const objectMissing = ({ address }: Pick<Store, "address">, name: string, hint?: string): RelightError =>
  new RelightError("OBJECT_MISSING", `${name} not found in ${address}`, { context: { name }, hint });

export const objectExists = ({ address }: Pick<Store, "address">, name: string): RelightError =>
  new RelightError("OBJECT_EXISTS", `${name} already exists in ${address}`, { context: { name } });

/** `why`: in the store's own words. */
export const deletionRefused = (
  { address }: Pick<Store, "address">,
  name: string,
  why: string,
  hint?: string,
): RelightError =>
  new RelightError("DELETION_REFUSED", `cannot delete ${name} from ${address}: ${why}`, { context: { name }, hint });

/** `tier`: the store's own word for it. */
export const objectArchived = ({ address }: Pick<Store, "address">, name: string, tier: string): RelightError =>
  new RelightError(
    "OBJECT_ARCHIVED",
    `object ${name} in ${address} is archived in ${tier} and must be thawed before it can be read`,
    {
      context: { name, tier },
    },
  );

const systemCode = ({ cause }: RelightError): string => (cause as NodeJS.ErrnoException | undefined)?.code ?? "";

/** Whether the store declines to give an object out. That says nothing about its content, so it is no damage. */
export function isStoreRefusal(error: unknown): error is RelightError {
  if (isRelightError(error, "FILE_SYSTEM")) return ["EACCES", "EPERM"].includes(systemCode(error));
  return isRelightError(error, "STORE_DENIED", "OBJECT_ARCHIVED");
}

/** Whether the store works, but does not let this user have the object. A retry would not help. */
export const isWithheld = (error: unknown): error is RelightError =>
  isStoreRefusal(error) || (isRelightError(error, "FILE_SYSTEM") && ["ENOTDIR", "EIO"].includes(systemCode(error)));

/** Resolves when the rate limit allows this many more bytes. */
export type Pace = (bytes: number) => Promise<void>;

/** How many bytes are sent at a time. */
const partBytes = 64 * 1024;

/** Yields the data in parts, as fast as the rate limit allows. */
export async function* pacedParts(bytes: Uint8Array, pace: Pace): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += partBytes) {
    const part = bytes.subarray(at, at + partBytes);
    await pace(part.length);
    yield part;
  }
}

/** Collects incoming data at the limited rate, which slows down the sender. */
export async function gatherPaced(parts: AsyncIterable<Uint8Array>, pace: Pace): Promise<Uint8Array> {
  const gathered: Uint8Array[] = [];
  for await (const part of parts) {
    await pace(part.length);
    gathered.push(part);
  }
  return Buffer.concat(gathered);
}

/** For `catch`: skips what the store withholds, and throws every other error again. */
export function unlessWithheld(error: unknown): undefined {
  if (!isWithheld(error)) throw error;
  return undefined;
}

export const checkMountHint =
  "Check that the repository volume is mounted and that the repository was not moved or deleted.";
