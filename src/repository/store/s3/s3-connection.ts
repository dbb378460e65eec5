import type { S3Client } from "@aws-sdk/client-s3";
import { isRelightError, RelightError } from "../../../errors.ts";
import type { Clock } from "../../../system/clock.ts";
import { Backoff, defaultRetryTimeoutMs } from "../backoff.ts";
import type { RetryOptions } from "../store-kind.ts";
import { type ClientSettings, type OpenClient, openClient, type Sdk } from "./s3-client.ts";
import { areCredentialsRefused, isExpired, isTransient, objectError, otherRegion, storeError } from "./s3-errors.ts";

export interface S3Options extends ClientSettings, RetryOptions {}

/** What a request says to name an object. */
export interface ObjectInput {
  readonly Bucket: string;
  readonly Key: string;
  readonly VersionId?: string | undefined;
}

/** Sends requests to one prefix of a bucket, and repeats those that may succeed later. The client is loaded on first use. */
export class S3Connection {
  readonly address: string;
  readonly bucket: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  readonly #settings: ClientSettings;
  readonly #clock: Clock;
  readonly #retryTimeoutMs: number;
  #opening: Promise<OpenClient> | undefined;
  /** The region that the server has named. */
  #region: string | undefined;
  #hasWorked = false;

  /** `address`: "s3://bucket/prefix". Throws USAGE. */
  constructor(address: string, { endpoint, profile, retryTimeoutMs = defaultRetryTimeoutMs }: S3Options, clock: Clock) {
    const [, bucket, prefix = ""] = /^s3:\/\/([^/]+)(?:\/(.*?))?\/*$/.exec(address) ?? [];
    if (!bucket) throw new RelightError("USAGE", `${address} is not an address such as s3://bucket/prefix`);
    this.address = address;
    this.bucket = bucket;
    this.prefix = prefix === "" ? "" : `${prefix}/`;
    this.#settings = { endpoint: endpoint ?? process.env.AWS_ENDPOINT_URL_S3 ?? process.env.AWS_ENDPOINT_URL, profile };
    this.#clock = clock;
    this.#retryTimeoutMs = retryTimeoutMs;
  }

  at(name: string, version?: string): ObjectInput {
    return { Bucket: this.bucket, Key: this.prefix + name, VersionId: version };
  }

  /** Runs `work` until it succeeds or fails for good. `name` is the object concerned. Throws the store's errors. */
  async run<Result>(work: (sdk: Sdk, client: S3Client) => Promise<Result>, name?: string): Promise<Result> {
    const backoff = new Backoff(this.#clock, this.#retryTimeoutMs);
    let isRenewed = false;
    for (;;) {
      const opening = this.#open();
      let opened: OpenClient | undefined;
      try {
        opened = await opening;
        const result = await work(opened.sdk, opened.client);
        this.#hasWorked = true;
        return result;
      } catch (error) {
        const region = otherRegion(error);
        const hasMoved = region !== undefined && region !== opened?.region;
        const isRefused = areCredentialsRefused(error);
        if (hasMoved) this.#region = region;
        // The next client reads the credentials again. Requests that fail together share it.
        if ((!opened || hasMoved || isRefused) && this.#opening === opening) this.#opening = undefined;
        if (isRelightError(error)) throw error;
        if (hasMoved) continue;
        if (opened && isRefused && !isRenewed && (await this.#hasOtherCredentials(opened))) {
          isRenewed = true;
          continue;
        }
        // Whatever renews the credentials may be late, or in the middle of writing their file.
        const mayPass = isTransient(error) || isExpired(error) || (!opened && this.#hasWorked);
        if (mayPass && (await backoff.pause(this.#hasWorked))) continue;
        throw (
          (name && objectError(error, this.address, name)) || storeError(error, this.address, this.#settings.endpoint)
        );
      }
    }
  }

  #open(): Promise<OpenClient> {
    this.#opening ??= openClient(this.#settings, this.#region);
    return this.#opening;
  }

  async #hasOtherCredentials({ fingerprint }: OpenClient): Promise<boolean> {
    // The next attempt reports a failure to find any.
    return (await this.#open().catch(() => undefined))?.fingerprint !== fingerprint;
  }
}
