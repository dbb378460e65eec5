import { type Lock, RemoteFailure, type Upload } from "../remote/remote-service.ts";
import type { S3Call } from "./s3-client.ts";
import { isDeclined, isDenied, statusOf } from "./s3-errors.ts";
import { isVersionId, listObjects } from "./s3-listings.ts";
import { lockMode } from "./s3-locks.ts";
import { headObject } from "./s3-reads.ts";

/** Servers that lack a header answer 501, or 400 with one of several codes. */
const mayLackHeader = (error: unknown): boolean =>
  statusOf(error) === 501 ||
  (statusOf(error) === 400 && ["NotImplemented", "InvalidArgument", "InvalidRequest"].includes((error as Error).name));

/** Writes objects, and learns from the answers what the server does with `If-None-Match`. */
export class S3Writer {
  /** Backblaze B2 refuses the header. Wasabi, Garage and Google ignore it. */
  #condition: "unknown" | "honoured" | "ignored" | "refused" = "unknown";

  get refusesOverwrites(): boolean {
    return this.#condition === "honoured";
  }

  /** Fails if the key is taken. It asks only a server that may not say so when the object is written. */
  async refuseExisting(call: S3Call, key: string): Promise<void> {
    if (this.#condition === "honoured") return;
    const exists = await headObject(call, { key }).then(Boolean, async (error: unknown) => {
      if (!isDenied(error)) throw error;
      // Amazon refuses to say that an object is missing to a user who may list only a part of the bucket.
      return (await listObjects(call, { prefix: key, size: 1 })).objects[0]?.key === key;
    });
    if (exists) throw new RemoteFailure("exists", "the object already exists");
  }

  /** Returns the new version, if the bucket keeps versions. `lock` takes the place of the bucket's default retention. */
  async write(call: S3Call, key: string, upload: Upload, lock?: Lock): Promise<string | undefined> {
    if (this.#condition === "refused") return await putObject(call, key, upload, lock);
    try {
      return await putObject(call, key, upload, lock, "*");
    } catch (error) {
      if (statusOf(error) === 412) this.#condition = "honoured";
      if (!isDeclined(error) || !mayLackHeader(error)) throw error;
    }
    const version = await putObject(call, key, upload, lock);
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
}

async function putObject(
  { sdk, send, Bucket }: S3Call,
  Key: string,
  { content, body, isPaced, md5 }: Upload,
  lock: Lock | undefined,
  IfNoneMatch?: string,
): Promise<string | undefined> {
  const command = new sdk.PutObjectCommand({
    Bucket,
    Key,
    IfNoneMatch,
    // The SDK signs only a body that is not a stream, and a bucket's policy may demand that.
    Body: isPaced ? body() : content,
    ContentLength: content.length,
    // Amazon demands a checksum in a bucket with a default retention. MD5 is the one that every server knows.
    ContentMD5: md5.toString("base64"),
    ObjectLockMode: lock && lockMode(lock),
    ObjectLockRetainUntilDate: lock?.until,
  });
  const { VersionId } = await send(command);
  return isVersionId(VersionId) ? VersionId : undefined;
}
