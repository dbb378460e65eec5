import { isRelightError, RelightError } from "../../errors.ts";

export interface StoredObject {
  readonly name: string;
  readonly bytes: number;
  /** When it was written, by the store's clock. */
  readonly modified: Date;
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
 * an error, a `put` or a `delete` may have taken effect or not.
 */
export interface Store {
  /** The address for messages: a path, or "s3://bucket/prefix". It must not contain a secret. */
  readonly address: string;
  /** Lists all objects whose names begin with `prefix`, sorted by name. */
  list(prefix: string): Promise<readonly StoredObject[]>;
  /** Reads an object or a range of it. A range past the end returns fewer bytes. Throws OBJECT_MISSING. */
  get(name: string, range?: ByteRange, pace?: Pace): Promise<Uint8Array>;
  /** Writes an object whole and durably, or not at all. Of several writers of one name, all but one get OBJECT_EXISTS. */
  put(name: string, bytes: Uint8Array, pace?: Pace): Promise<void>;
  /** Deletes an object. A missing or locked object causes no error, so list again to see whether it is gone. */
  delete(name: string): Promise<void>;
  /** Renews the locks of needed objects from `now`, if the store locks objects. Returns how many it renewed. */
  renewLocks?(isNeeded: (object: StoredObject) => boolean, now: Date): Promise<number>;
  /** Reads the store's clock, which decides the age of objects. */
  now(): Promise<Date>;
}

export const objectMissing = ({ address }: Store, name: string): RelightError =>
  new RelightError("OBJECT_MISSING", `${address} has no object ${name}`, { context: { name } });

export const objectExists = ({ address }: Store, name: string): RelightError =>
  new RelightError("OBJECT_EXISTS", `${address} has an object ${name} already`, { context: { name } });

/** Whether the store works, but does not let this user have the object. A retry would not help. */
export function isWithheld(error: unknown): error is RelightError {
  if (!isRelightError(error, "FILE_SYSTEM")) return isRelightError(error, "STORE_DENIED");
  return ["EACCES", "EPERM", "ENOTDIR", "EIO"].includes((error.cause as NodeJS.ErrnoException | undefined)?.code ?? "");
}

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
