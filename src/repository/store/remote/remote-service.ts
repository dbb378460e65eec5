import type { Readable } from "node:stream";
import type { ArchiveState, ByteRange, StoredObject } from "../store.ts";

/** An object in a bucket. `key` includes the repository's prefix. */
export interface ObjectKey {
  readonly key: string;
  /** Undefined means the current version. */
  readonly version?: string | undefined;
}

export interface Lock {
  readonly until: Date;
  /** True if not even an administrator can shorten it. Undefined for a lock that the object has from its bucket. */
  readonly isFinal: boolean | undefined;
}

export interface ListedObject extends ObjectKey, Pick<StoredObject, "bytes" | "modified" | "archiveTier"> {
  readonly lock?: Lock | undefined;
  /** A hash of the content. */
  readonly tag?: string | undefined;
  /** When this version was deleted or replaced, if it was. "unknown" if the service does not record that. */
  readonly ended?: Date | "unknown" | undefined;
  /** When the first of the versions that replaced each other was written, if the service tells. */
  readonly created?: Date | undefined;
}

export interface PageQuery {
  readonly prefix: string;
  /** The service may leave out the keys before this one. */
  readonly from?: string | undefined;
  /** The `next` of the page before. */
  readonly token?: string | undefined;
  readonly size?: number | undefined;
  /** Asks for all versions, oldest first, and for their locks. */
  readonly withVersions?: boolean;
}

export interface Page {
  /** May be empty although another page follows. */
  readonly objects: readonly ListedObject[];
  readonly next: string | undefined;
  /** The service's time of the answer, in whole seconds. */
  readonly date: Date | undefined;
}

export interface Download {
  /** Fails if the answer is cut short. */
  readonly body: AsyncIterable<Uint8Array>;
  /** False if this is the whole object. */
  readonly isRange: boolean;
  /** Undefined if the object can have no other versions. */
  readonly version: string | undefined;
}

export interface Upload {
  readonly body: Readable;
  readonly bytes: number;
  /** The service refuses a body that does not match. */
  readonly md5: Buffer;
}

/** How a bucket locks new objects. */
export type LockRule =
  | { readonly ms: number; readonly isFinal: boolean }
  /** Its locks cannot be extended. `instead` is the hint for that. */
  | { readonly instead: string };

/**
 * One bucket, through its maker's client. Each method makes one attempt and ends when its signal is aborted. Whatever it
 * throws, and whatever a download's body throws, is given to `failureOf`.
 */
export interface RemoteService {
  list(query: PageQuery, signal: AbortSignal): Promise<Page>;
  read(object: ObjectKey, range: ByteRange | undefined, signal: AbortSignal): Promise<Download>;
  /** Fails if the object exists. */
  create(key: string, upload: Upload, signal: AbortSignal): Promise<void>;
  delete(key: string, signal: AbortSignal): Promise<void>;
  /** False if it is known that a deletion under this prefix would leave no version. */
  keepsVersions(prefix: string, signal: AbortSignal): Promise<boolean>;
  /** Undefined if new objects get no lock. `spareKey` is free for a trial. */
  lockRule(spareKey: string, signal: AbortSignal): Promise<LockRule | undefined>;
  lock(object: ObjectKey, lock: Lock, signal: AbortSignal): Promise<void>;
  /** What a user needs for the two methods above, as a hint. */
  readonly lockPermissions: string;
  /** Only for a service whose archived objects cannot be read. */
  readonly archive?: {
    stateOf(object: ObjectKey, signal: AbortSignal): Promise<ArchiveState>;
    thaw(object: ObjectKey, signal: AbortSignal): Promise<void>;
  };
  failureOf(error: unknown): RemoteFailure;
}

export type Reason =
  | "missing"
  | "exists"
  | "past the end"
  | "locked"
  | "archived"
  | "no bucket"
  /** No token could be had. */
  | "no credentials"
  /** The service does not accept the credentials. */
  | "credentials"
  /** It accepts them, but they do not permit this. */
  | "permission"
  /** A retry may succeed. */
  | "transient"
  | "other";

/** Why a request failed. It keeps no cause, because the clients' errors hold the request with its credentials. */
export class RemoteFailure extends Error {
  readonly reason: Reason;
  readonly hint: string | undefined;

  constructor(reason: Reason, message: string, hint?: string) {
    super(message);
    this.reason = reason;
    this.hint = hint;
  }
}

/** For `catch`: gives undefined for a failure with one of these reasons. Throws all others. */
export const unlessReason =
  (...reasons: readonly Reason[]) =>
  (error: unknown): undefined => {
    if (!(error instanceof RemoteFailure && reasons.includes(error.reason))) throw error;
  };
