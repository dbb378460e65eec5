import { Readable } from "node:stream";
import type { PutObjectCommandInput } from "@aws-sdk/client-s3";
import { isRelightError } from "../../../errors.ts";
import { objectExists, type Pace, pacedParts } from "../store.ts";
import { md5Of } from "./s3-client.ts";
import type { S3Connection } from "./s3-connection.ts";
import { statusOf } from "./s3-errors.ts";
import { isVersionId } from "./s3-history.ts";
import { headObject } from "./s3-objects.ts";

export interface WriteOptions {
  readonly pace?: Pace | undefined;
  /** Takes the place of the bucket's default retention. */
  readonly lock?: Pick<PutObjectCommandInput, "ObjectLockMode" | "ObjectLockRetainUntilDate"> | undefined;
}

/** Servers that lack a header answer 501, or 400 with one of several codes. */
const mayLackHeader = (error: unknown): boolean =>
  statusOf(error) === 501 ||
  (statusOf(error) === 400 && ["NotImplemented", "InvalidArgument", "InvalidRequest"].includes((error as Error).name));

/** Writes objects, and learns from the answers what the server does with `If-None-Match`. */
export class S3Writer {
  readonly #connection: S3Connection;
  /** Backblaze B2 refuses the header. Wasabi, Garage and Google ignore it. */
  #condition: "unknown" | "honoured" | "ignored" | "refused" = "unknown";

  constructor(connection: S3Connection) {
    this.#connection = connection;
  }

  /** Throws OBJECT_EXISTS if the name is taken. It asks only a server that may not say so when the object is written. */
  async refuseExisting(name: string): Promise<void> {
    if (this.#condition === "honoured") return;
    const exists = await headObject(this.#connection, name).then(Boolean, (error: unknown) => {
      if (!isRelightError(error, "STORE_DENIED")) throw error;
      // Amazon refuses to say that an object is missing to a user who may list only a part of the bucket.
      return this.#isListed(name);
    });
    if (exists) throw objectExists(this.#connection, name);
  }

  /** Returns the new version, if the bucket keeps versions. Throws OBJECT_EXISTS and the store's errors. */
  async write(name: string, bytes: Uint8Array, options: WriteOptions = {}): Promise<string | undefined> {
    if (this.#condition === "refused") return await this.#send(name, bytes, options);
    try {
      return await this.#send(name, bytes, options, "*");
    } catch (error) {
      if (isRelightError(error, "OBJECT_EXISTS")) this.#condition = "honoured";
      if (!isRelightError(error, "STORE_FAILED") || !mayLackHeader(error.cause ?? {})) throw error;
    }
    const version = await this.#send(name, bytes, options);
    // Only now is it certain that the header was what the server lacks.
    this.#condition = "refused";
    return version;
  }

  /** Finds out, once, whether the server refuses to overwrite. `writeAgain` writes an object that exists. */
  async learn(writeAgain: () => Promise<void>): Promise<void> {
    if (this.#condition !== "unknown") return;
    await writeAgain();
    if (this.#condition === "unknown") this.#condition = "ignored";
  }

  async #isListed(name: string): Promise<boolean> {
    const { Bucket, Key } = this.#connection.at(name);
    const { Contents } = await this.#connection.run((sdk, client) =>
      client.send(new sdk.ListObjectsV2Command({ Bucket, Prefix: Key, MaxKeys: 1 })),
    );
    return Contents?.[0]?.Key === Key;
  }

  async #send(
    name: string,
    bytes: Uint8Array,
    { pace, lock }: WriteOptions,
    IfNoneMatch?: string,
  ): Promise<string | undefined> {
    // Amazon demands a checksum in a bucket with a default retention. MD5 is the one that every server knows.
    const checked = { ContentLength: bytes.length, ContentMD5: md5Of(bytes) };
    const input = { ...this.#connection.at(name), ...checked, ...lock, IfNoneMatch };
    const body = (): Uint8Array | Readable =>
      pace ? Readable.from(pacedParts(bytes, pace), { objectMode: false }) : bytes;
    const { VersionId } = await this.#connection.run(
      (sdk, client) => client.send(new sdk.PutObjectCommand({ ...input, Body: body() })),
      name,
    );
    return isVersionId(VersionId) ? VersionId : undefined;
  }
}
