import type { BucketRules } from "../bucket-rules.ts";
import {
  type ArchivedObject,
  type Download,
  type ListedObject,
  type ObjectKey,
  type Page,
  type PageQuery,
  RemoteFailure,
  type RemoteLocks,
  type RemoteService,
  type Upload,
  type Versioning,
} from "../remote/remote-service.ts";
import type { ArchiveState, ByteRange } from "../store.ts";
import { archiveState, thaw } from "./s3-archive.ts";
import type { S3BriefObjects } from "./s3-brief-objects.ts";
import type { OpenClient, S3Call } from "./s3-client.ts";
import {
  isDenied,
  isObjectLockError,
  isRetainedObjectError,
  isUnsupported,
  otherRegion,
  s3Failure,
  statusOf,
} from "./s3-errors.ts";
import { listObjects, listVersions } from "./s3-listings.ts";
import { lockObject, lockRule, signsOfLocks } from "./s3-locks.ts";
import { getObject, headObject } from "./s3-reads.ts";
import { readRules } from "./s3-rules.ts";
import { sendUntil } from "./s3-signals.ts";
import type { S3Writer } from "./s3-writer.ts";

/** A bucket, and what its answers have shown so far. It outlives the clients. */
export interface KnownBucket {
  readonly name: string;
  /** Undefined means Amazon. */
  readonly endpoint: string | undefined;
  readonly writer: S3Writer;
  readonly brief: S3BriefObjects;
  /** The region that the server has named. */
  region?: string;
  /** The server did not list versions for this user, so reads do not ask for them. */
  hidesVersions?: boolean;
}

/** A bucket of Amazon S3, or of another server with that API. */
export class S3Service implements RemoteService {
  /** Without a rate limit an upload goes in one piece, whose progress only the client sees. */
  readonly hasTimeouts = true;
  readonly fingerprint: string;
  readonly #opened: OpenClient;
  readonly #bucket: KnownBucket;

  constructor(opened: OpenClient, bucket: KnownBucket) {
    this.fingerprint = opened.fingerprint;
    this.#opened = opened;
    this.#bucket = bucket;
  }

  async list(query: PageQuery, signal: AbortSignal): Promise<Page> {
    if (!query.withVersions) return await listObjects(this.#call(signal), query).catch(explainListing);
    try {
      const page = await listVersions(this.#call(signal), query);
      this.#bucket.hidesVersions = false;
      return page;
    } catch (error) {
      if (isUnsupported(error) || isDenied(error)) this.#bucket.hidesVersions = true;
      throw isUnsupported(error)
        ? new RemoteFailure("no versions", "the server does not support listing object versions")
        : error;
    }
  }

  async find(key: string, signal: AbortSignal): Promise<ListedObject | undefined> {
    const head = await headObject(this.#call(signal), { key });
    return head && { key, bytes: head.ContentLength ?? 0, modified: head.LastModified ?? new Date(0) };
  }

  async read(object: ObjectKey, range: ByteRange | undefined, signal: AbortSignal): Promise<Download> {
    const download = await getObject(this.#call(signal), object, range);
    return this.#bucket.hidesVersions ? { ...download, version: undefined } : download;
  }

  async create(key: string, upload: Upload, signal: AbortSignal): Promise<void> {
    const { writer, brief } = this.#bucket;
    const call = this.#call(signal);
    if (upload.purpose === "lasting") {
      await writer.refuseExisting(call, key);
      await writer.write(call, key, upload);
      return;
    }
    await brief.put(call, key, upload);
    if (upload.purpose !== "trial") return;
    await writer.learn(() =>
      brief.put(call, key, upload).catch((error: unknown) => {
        if (statusOf(error) !== 412 && !isObjectLockError(error)) throw error;
      }),
    );
  }

  async delete(key: string, signal: AbortSignal): Promise<void> {
    await this.#bucket.brief.delete(this.#call(signal), key).catch((error: unknown) => {
      const { reason, message, hint } = this.failureOf(error);
      if (isRetainedObjectError(error)) {
        const allow = "Grant s3:DeleteObject to this user, or wait until the object lock expires.";
        const { name, message: words } = error as Error;
        throw new RemoteFailure("locked", `${name}: ${words}`, reason === "permission" ? allow : undefined);
      }
      throw reason === "permission" ? new RemoteFailure("credentials", message, hint, { cause: error }) : error;
    });
  }

  /** A bucket that has had versions keeps the status "Suspended". */
  async versioning(_prefix: string, signal: AbortSignal): Promise<Versioning> {
    const { sdk, send, Bucket } = this.#call(signal);
    try {
      return (await send(new sdk.GetBucketVersioningCommand({ Bucket }))).Status === undefined ? "never" : "on";
    } catch (error) {
      if (isDenied(error)) return "on";
      if (isUnsupported(error)) return "never";
      throw error;
    }
  }

  rules(prefix: string, signal: AbortSignal): Promise<BucketRules> {
    return readRules(this.#call(signal), prefix, this.#bucket.endpoint);
  }

  readonly locks: RemoteLocks = {
    rule: (_spareKey, signal) => lockRule(this.#call(signal)),
    ruleHint: "Grant s3:GetBucketObjectLockConfiguration to this user.",
    set: (object, lock, signal) => lockObject(this.#call(signal), object, lock),
    setHint: "Grant s3:PutObjectRetention and s3:GetObjectRetention to this user.",
    refusals: ["permission"],
    versionsHint: "Grant s3:ListBucketVersions and s3:GetObjectVersion to this user.",
    signs: async (key, spareKey, signal) => {
      const call = this.#call(signal);
      return await signsOfLocks(call, key, spareKey);
    },
  };

  readonly archive = {
    stateOf: (object: ArchivedObject, signal: AbortSignal): Promise<ArchiveState> =>
      archiveState(this.#call(signal), object),
    thaw: (object: ArchivedObject, days: number, signal: AbortSignal): Promise<void> =>
      thaw(this.#call(signal), object, days),
  };

  /** Also remembers the region that the failure names, for the next client. */
  failureOf(error: unknown): RemoteFailure {
    if (error instanceof RemoteFailure) return error;
    const failure = s3Failure(error, this.#bucket.endpoint);
    const region = otherRegion(error);
    if (region === undefined || region === this.#opened.region) return failure;
    this.#bucket.region = region;
    return new RemoteFailure("moved", failure.message, failure.hint, { cause: error });
  }

  #call(abortSignal: AbortSignal): S3Call {
    const { sdk, client } = this.#opened;
    return {
      sdk,
      send: sendUntil(client, abortSignal),
      Bucket: this.#bucket.name,
      aheadMs: client.config.systemClockOffset,
    };
  }
}

/** If the endpoint ends with the bucket's name, the server takes a listing for the read of an object. */
function explainListing(error: unknown): never {
  if ((error as Error).name !== "NoSuchKey") throw error;
  const hint = "If --s3-endpoint or AWS_ENDPOINT_URL ends with the bucket name, remove the bucket name from the URL.";
  throw new RemoteFailure("unusable", "failed to list the bucket (NoSuchKey)", hint, { cause: error });
}
