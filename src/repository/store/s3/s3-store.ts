import { createHash, randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import type { S3Client, S3ServiceException } from "@aws-sdk/client-s3";
import { isRelightError, RelightError } from "../../../errors.ts";
import { inParallel } from "../../../in-parallel.ts";
import { type Clock, systemClock } from "../../../system/clock.ts";
import {
  type ByteRange,
  gatherPaced,
  objectExists,
  objectMissing,
  type Pace,
  pacedParts,
  type Store,
  type StoredObject,
} from "../store.ts";
import { isTransient, NotS3, otherRegion, storeError, TruncatedBody } from "./s3-errors.ts";
import { lockObject, lockOfBucket } from "./s3-locks.ts";

export interface S3Options {
  /** The URL of a server other than Amazon's, such as "http://127.0.0.1:9000". */
  readonly endpoint?: string | undefined;
  /** The AWS profile that supplies the credentials. Default: $AWS_PROFILE. */
  readonly profile?: string | undefined;
  /** How long to retry a store that has worked before, in ms. Default: two minutes. */
  readonly retryTimeoutMs?: number | undefined;
}

type Sdk = typeof import("@aws-sdk/client-s3");

interface Opened {
  readonly sdk: Sdk;
  readonly client: S3Client;
  /** Undefined means the configured region. */
  readonly region: string | undefined;
}

/** Give up early on a store that has never answered: its address is probably wrong. */
const firstRetryTimeoutMs = 5_000;
/** A connection is dropped after being idle for this long. */
const idleMs = 60_000;
const locksAtOnce = 16;
/** The prefix of objects that are written only to read the store's clock. */
const clockPrefix = "clock-";
/** The longest delay that we expect before a change appears in listings. */
const listedAfterMs = 60_000;

/**
 * Stores objects in an S3 bucket. Credentials and region come from the standard AWS variables, profiles and roles. The
 * client is loaded on first use.
 */
export class S3Store implements Store {
  readonly address: string;
  readonly #bucket: string;
  readonly #prefix: string;
  readonly #endpoint: string | undefined;
  readonly #profile: string | undefined;
  readonly #clock: Clock;
  readonly #retryTimeoutMs: number;
  /** Names that this store wrote or deleted a short while ago, with the time. */
  readonly #changed = new Map<string, { readonly at: number; readonly deleted: boolean }>();
  #opened: Promise<Opened> | undefined;
  #hasWorked = false;
  /** The last time that `now` returned, in ms. */
  #lastNow = 0;

  /** `address`: "s3://bucket/prefix". Throws USAGE. */
  constructor(address: string, { endpoint, profile, retryTimeoutMs = 120_000 }: S3Options = {}, clock = systemClock) {
    this.#clock = clock;
    const [, bucket, prefix = ""] = /^s3:\/\/([^/]+)(?:\/(.*?))?\/*$/.exec(address) ?? [];
    if (!bucket) throw new RelightError("USAGE", `${address} is not an address such as s3://bucket/prefix`);
    this.address = address;
    this.#bucket = bucket;
    this.#prefix = prefix === "" ? "" : `${prefix}/`;
    this.#endpoint = endpoint ?? process.env.AWS_ENDPOINT_URL_S3 ?? process.env.AWS_ENDPOINT_URL;
    this.#profile = profile;
    this.#retryTimeoutMs = retryTimeoutMs;
  }

  async list(prefix: string): Promise<readonly StoredObject[]> {
    const found = await this.#run(async (sdk, client) => {
      const listed = new Map<string, StoredObject>();
      const input = { Bucket: this.#bucket, Prefix: this.#prefix + prefix };
      for await (const { Contents = [] } of sdk.paginateListObjectsV2({ client }, input)) {
        for (const { Key = "", Size = 0, LastModified = new Date(0) } of Contents) {
          const name = Key.slice(this.#prefix.length);
          listed.set(name, { name, bytes: Size, modified: LastModified });
        }
      }
      return listed;
    });
    for (const [name, { at, deleted }] of this.#changed) {
      if (this.#clock.now() - at > listedAfterMs) this.#changed.delete(name);
      else if (deleted) found.delete(name);
      else if (name.startsWith(prefix) && !found.has(name)) {
        const object = await this.#stat(name);
        if (object) found.set(name, object);
      }
    }
    return [...found.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async get(name: string, range?: ByteRange, pace?: Pace): Promise<Uint8Array> {
    const part = range && { Range: `bytes=${range.offset}-${range.offset + range.length - 1}` };
    return await this.#run(async (sdk, client) => {
      const request = client.send(new sdk.GetObjectCommand({ ...this.#at(name), ...part }));
      const answer = await request.catch(unlessStatus(416));
      // The range starts after the end of the object.
      if (answer === undefined) return new Uint8Array();
      if (answer.ETag === undefined) throw new NotS3();
      const bytes = pace
        ? await gatherPaced(answer.Body as Readable, pace)
        : ((await answer.Body?.transformToByteArray()) ?? new Uint8Array());
      if (bytes.length !== (answer.ContentLength ?? bytes.length)) throw new TruncatedBody(`${name} was cut short`);
      // A server without range support sends the whole object.
      return range && answer.ContentRange === undefined
        ? bytes.subarray(range.offset, range.offset + range.length)
        : bytes;
    }, name);
  }

  async put(name: string, bytes: Uint8Array, pace?: Pace): Promise<void> {
    const input = { ...this.#at(name), ContentLength: bytes.length, IfNoneMatch: "*" };
    // The signature does not cover a streamed body.
    const hash = pace && { ContentMD5: createHash("md5").update(bytes).digest("base64") };
    const body = (): Uint8Array | Readable =>
      pace ? Readable.from(pacedParts(bytes, pace), { objectMode: false }) : bytes;
    try {
      await this.#run((sdk, client) => {
        return client.send(new sdk.PutObjectCommand({ ...input, ...hash, Body: body() }));
      }, name);
    } catch (error) {
      // If the first response was lost, the retry finds the object that the first attempt wrote.
      if (!isRelightError(error, "OBJECT_EXISTS") || !Buffer.from(await this.get(name)).equals(bytes)) throw error;
    }
    this.#note(name, false);
  }

  async delete(name: string): Promise<void> {
    const isDeleted = await this.#run(async (sdk, client) => {
      const request = client.send(new sdk.DeleteObjectCommand(this.#at(name)));
      return await request.then(
        () => true,
        (error: S3ServiceException) => {
          // The object is locked, or we lack the permission to delete it.
          if (error.name === "AccessDenied" || error.name === "InvalidRequest") return false;
          throw error;
        },
      );
    });
    if (isDeleted) this.#note(name, true);
  }

  async renewLocks(isNeeded: (object: StoredObject) => boolean, now: Date): Promise<number> {
    const lock = await this.#run((sdk, client) => lockOfBucket(sdk, client, this.#bucket));
    if (lock === undefined) return 0;
    // Newer objects already have a longer lock.
    const needed = (await this.list("")).filter(
      (object) => !object.name.startsWith(clockPrefix) && object.modified <= now && isNeeded(object),
    );
    const until = new Date(now.getTime() + lock.ms);
    await inParallel(needed, locksAtOnce, ({ name }) =>
      this.#run((sdk, client) => lockObject(sdk, client, this.#at(name), { mode: lock.mode, until })),
    );
    return needed.length;
  }

  /** Writes an object to read the store's clock, because stores report only the times of objects. */
  async now(): Promise<Date> {
    const name = `${clockPrefix}${randomBytes(8).toString("hex")}`;
    await this.put(name, Buffer.from("Deleted at once."));
    const here = this.#clock.now();
    const found = await this.#stat(name);
    await this.delete(name);
    if (found === undefined) {
      throw new RelightError("STORE_FAILED", `${this.address} does not have an object that was just written`);
    }
    // Stores report whole seconds. The local clock adds the fraction, so that runs within one second stay ordered.
    const second = found.modified.getTime();
    this.#lastNow = Math.min(Math.max(here, this.#lastNow, second), second + 999);
    return new Date(this.#lastNow);
  }

  #at(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }

  #note(name: string, deleted: boolean): void {
    this.#changed.delete(name);
    this.#changed.set(name, { at: this.#clock.now(), deleted });
  }

  /** Returns undefined if the object does not exist. */
  async #stat(name: string): Promise<StoredObject | undefined> {
    return await this.#run(async (sdk, client) => {
      const answer = await client.send(new sdk.HeadObjectCommand(this.#at(name))).catch(unlessStatus(404));
      return answer && { name, bytes: answer.ContentLength ?? 0, modified: answer.LastModified ?? new Date(0) };
    });
  }

  /** Runs a request, and retries transient failures. `name` is the object concerned. */
  async #run<Result>(work: (sdk: Sdk, client: S3Client) => Promise<Result>, name?: string): Promise<Result> {
    this.#opened ??= this.#open();
    let opened = await this.#opened;
    const began = this.#clock.now();
    for (let pauseMs = 100; ; pauseMs = Math.min(2 * pauseMs, 10_000)) {
      try {
        const result = await work(opened.sdk, opened.client);
        this.#hasWorked = true;
        return result;
      } catch (error) {
        const region = otherRegion(error);
        if (region !== undefined && region !== opened.region) {
          this.#opened = this.#open(region);
          opened = await this.#opened;
          continue;
        }
        const { name: kind, $metadata } = error as S3ServiceException;
        const retryTimeoutMs = this.#hasWorked
          ? this.#retryTimeoutMs
          : Math.min(firstRetryTimeoutMs, this.#retryTimeoutMs);
        if (!isTransient(error) || this.#clock.now() - began + pauseMs > retryTimeoutMs) {
          const status = $metadata?.httpStatusCode;
          if (name !== undefined && kind === "NoSuchKey") throw objectMissing(this, name);
          if (name !== undefined && status === 412) throw objectExists(this, name);
          throw storeError(error, this.address, this.#endpoint);
        }
        // Jitter keeps clients from retrying at the same moment.
        await this.#clock.sleep(pauseMs * (0.5 + Math.random() / 2));
      }
    }
  }

  async #open(region?: string): Promise<Opened> {
    const sdk = await import("@aws-sdk/client-s3");
    const endpoint = this.#endpoint;
    const named = region ?? process.env.AWS_REGION ?? process.env.AWS_DEFAULT_REGION;
    // Most other servers have no host names for buckets, and accept any region.
    const other = endpoint ? { endpoint, forcePathStyle: true, region: named ?? "us-east-1" } : {};
    const client = new sdk.S3Client({
      ...(named === undefined ? {} : { region: named }),
      ...other,
      ...(this.#profile === undefined ? {} : { profile: this.#profile }),
      // Other servers support fewer checksums than Amazon's. The encryption already authenticates packs.
      requestChecksumCalculation: "WHEN_REQUIRED",
      responseChecksumValidation: "WHEN_REQUIRED",
      // `#run` does the retries, because it also handles truncated responses.
      maxAttempts: 1,
      requestHandler: { connectionTimeout: 5_000, socketTimeout: idleMs },
      // Otherwise the SDK prints a warning for every failed streaming upload.
      logger: silent,
    });
    return { sdk, client, region };
  }
}

const nothing = (): void => {};
const silent = { debug: nothing, info: nothing, warn: nothing, error: nothing };

/** Ignores an HTTP status that the caller expects. */
const unlessStatus =
  (status: number) =>
  (error: unknown): undefined => {
    if ((error as S3ServiceException).$metadata?.httpStatusCode !== status) throw error;
  };
