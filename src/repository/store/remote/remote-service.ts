import type { Readable } from "node:stream";
import type { BucketRules } from "../bucket-rules.ts";
import type { ArchiveState, ArchiveTier, ByteRange, StoredObject } from "../store.ts";
import type { BucketAddress } from "./bucket-address.ts";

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
  /** This version is no content, but the record of a deletion. */
  readonly isDeletion?: boolean | undefined;
  /** Set for the current version, by a service that needs this to sort them. */
  readonly isLatest?: boolean | undefined;
  /** When this version was deleted or replaced, if it was. "unknown" if the service does not record that. */
  readonly ended?: Date | "unknown" | undefined;
  /** When the first of the versions that replaced each other was written, if the service tells. */
  readonly created?: Date | undefined;
}

/** The version of an object that Relight wrote. */
export interface OriginalKey extends ObjectKey {
  /** Another version is on top of it. */
  readonly isOverwritten: boolean;
}

/** An object that was listed with an archive tier. */
export interface ArchivedObject extends ObjectKey {
  readonly archiveTier?: ArchiveTier | undefined;
}

export interface PageQuery {
  readonly prefix: string;
  /** The service may leave out the keys before this one. */
  readonly from?: string | undefined;
  /** The `next` of the page before. */
  readonly token?: string | undefined;
  readonly size?: number | undefined;
  /** Asks for all versions and their locks. Those of one key follow each other, oldest first, also across pages. */
  readonly withVersions?: boolean;
}

export interface Page {
  /** May be empty although another page follows. */
  readonly objects: readonly ListedObject[];
  readonly next: string | undefined;
  /** The service's time of the answer, in whole seconds. */
  readonly date?: Date | undefined;
  /** The answer alone shows that the bucket keeps versions. */
  readonly isVersioned?: boolean | undefined;
  /** Set if the versions of a key do not come oldest first. It gets all of them as they were listed, and sorts them. */
  readonly inOrder?: (versions: readonly ListedObject[]) => readonly ListedObject[];
}

export interface Download {
  /** Fails if the answer is cut short. */
  readonly body: AsyncIterable<Uint8Array>;
  /** False if this is the whole object. */
  readonly isRange: boolean;
  /** Undefined if the object can have no other versions, or if this user cannot list them. */
  readonly version: string | undefined;
}

/**
 * What an object is written for. A "brief" one is deleted within a minute. So is a "trial", which the service may also use
 * to test the server.
 */
export type Purpose = "lasting" | "brief" | "trial";

export interface Upload {
  readonly content: Uint8Array;
  /** The content in parts, for one request. Reading them waits for the rate limit, and shows that the attempt moves. */
  readonly body: () => Readable;
  /** There is a rate limit, so `content` must not be sent at once. */
  readonly isPaced: boolean;
  /** The service refuses a body that does not match. */
  readonly md5: Buffer;
  readonly purpose: Purpose;
}

/** "off": a deletion leaves no version now, but there may be old ones. "on" also stands for a setting that is not shown. */
export type Versioning = "on" | "off" | "never";

/** How a bucket locks new objects. */
export type LockRule =
  | { readonly ms: number; readonly isFinal: boolean }
  /** Its locks cannot be extended. `instead` is the hint for that. */
  | { readonly instead: string };

/** What can be seen of a bucket's locks without its settings. Only a bucket with versions can have locks. */
export type LockSigns = "locks" | "versions" | "none";

/** The locks of a bucket. Each `...Hint` tells a user how to get the permission for that step. */
export interface RemoteLocks {
  /** Undefined if new objects get no lock. `spareKey` is free for a trial. */
  rule(spareKey: string, signal: AbortSignal): Promise<LockRule | undefined>;
  readonly ruleHint: string;
  set(object: OriginalKey, lock: Lock, signal: AbortSignal): Promise<void>;
  readonly setHint: string;
  /** The failures of `set` that concern only that object. Default: all that a retry cannot fix. */
  readonly refusals?: readonly Reason[];
  /** Only if listing versions takes a permission of its own. */
  readonly versionsHint?: string;
  /** Only if listings show no locks. It is for a user who may not ask for the rule. `key` is a recent object. */
  signs?(key: string, spareKey: string, signal: AbortSignal): Promise<LockSigns>;
}

/**
 * One bucket, through its maker's client. Each method makes one attempt, may be called again after a failure or while
 * it still waits, and ends when its signal is aborted. Whatever it or a download's body throws is given to `failureOf`.
 */
export interface RemoteService {
  list(query: PageQuery, signal: AbortSignal): Promise<Page>;
  /** Only if a listing is not the best way to look for one object. Undefined if the object is missing. */
  find?(key: string, signal: AbortSignal): Promise<ListedObject | undefined>;
  read(object: ObjectKey, range: ByteRange | undefined, signal: AbortSignal): Promise<Download>;
  /** Fails if the object exists. */
  create(key: string, upload: Upload, signal: AbortSignal): Promise<void>;
  /** Fails as "locked" or "permission" if the object stays. */
  delete(key: string, signal: AbortSignal): Promise<void>;
  versioning(prefix: string, signal: AbortSignal): Promise<Versioning>;
  /** A missing permission is no failure here. */
  rules(prefix: string, signal: AbortSignal): Promise<BucketRules>;
  readonly locks: RemoteLocks;
  /** Only for a service whose archived objects cannot be read. */
  readonly archive?: {
    stateOf(object: ArchivedObject, signal: AbortSignal): Promise<ArchiveState>;
    thaw(object: ArchivedObject, days: number, signal: AbortSignal): Promise<void>;
  };
  /** Its client gives silent connections up by itself. */
  readonly hasTimeouts?: boolean;
  /** A hash of its credentials, if they are known before a request. */
  readonly fingerprint?: string;
  failureOf(error: unknown): RemoteFailure;
}

/** Where a bucket is, and what must be known about its service before the client is loaded. */
export interface RemotePlace extends BucketAddress {
  /** Loads the client, and reads the credentials anew each time. */
  connect(): Promise<RemoteService>;
  /** A change may be missing in listings for a while. */
  readonly listsLate?: boolean;
  /** A deletion that is cut short may leave a marker as the current version, which listings show with `isDeletion`. */
  readonly leavesMarkers?: boolean;
  /** Its answers have no date that can be trusted, so its clock is read from an object that is written for that. */
  readonly hasUndatedAnswers?: boolean;
  /** Whether the cause of a failed write is the bucket's quota. */
  readonly isOverQuota?: (cause: unknown) => boolean;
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
  /** They have expired, and whatever renews them may be late. */
  | "expired"
  /** It accepts them, but they do not permit this. */
  | "permission"
  /** The server keeps no versions, and cannot list them. */
  | "no versions"
  /** The bucket is elsewhere, and the next `connect` goes there. */
  | "moved"
  /** No request can succeed: the address, the certificate or this host's clock is wrong. */
  | "unusable"
  /** A retry may succeed. */
  | "transient"
  | "other";

/** Why a request failed. It must get no cause from a client whose errors hold the request with its credentials. */
export class RemoteFailure extends Error {
  readonly reason: Reason;
  readonly hint: string | undefined;

  constructor(reason: Reason, message: string, hint?: string, options?: ErrorOptions) {
    super(message, options);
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
