import type { Readable } from "node:stream";
import type { HeadObjectCommandOutput } from "@aws-sdk/client-s3";
import type { Download, ObjectKey } from "../remote/remote-service.ts";
import type { ByteRange } from "../store.ts";
import type { S3Call } from "./s3-client.ts";
import { areCredentialsRefused, isTransient, NotS3, statusOf, TruncatedBody } from "./s3-errors.ts";
import { isVersionId } from "./s3-listings.ts";

export async function getObject(
  { sdk, send, Bucket }: S3Call,
  { key, version }: ObjectKey,
  range: ByteRange | undefined,
): Promise<Download> {
  const Range = range && `bytes=${range.offset}-${range.offset + range.length - 1}`;
  const answer = await send(new sdk.GetObjectCommand({ Bucket, Key: key, VersionId: version, Range }));
  const body = answer.Body as Readable;
  // The connection may break before the body is read. Reading it then reports that.
  body.on("error", () => {});
  if (answer.ETag === undefined) throw new NotS3();
  return {
    body: whole(body, answer.ContentLength),
    isRange: answer.ContentRange !== undefined,
    version: isVersionId(answer.VersionId) ? answer.VersionId : undefined,
  };
}

/** Returns undefined if the object does not exist. */
export async function headObject(
  { sdk, send, Bucket }: S3Call,
  { key, version }: ObjectKey,
): Promise<HeadObjectCommandOutput | undefined> {
  const input = { Bucket, Key: key, VersionId: version };
  const head = (): Promise<HeadObjectCommandOutput | undefined> =>
    send(new sdk.HeadObjectCommand(input)).catch((error: unknown): undefined => {
      if (statusOf(error) !== 404) throw error;
    });
  try {
    return await head();
  } catch (error) {
    if (statusOf(error) !== 400 && statusOf(error) !== 403) throw error;
    // The answer to a HEAD has no body, so only a GET tells throttling, an expired token and a missing permission apart.
    await send(new sdk.GetObjectCommand({ ...input, Range: "bytes=0-0" }))
      .then(({ Body }) => Body?.transformToByteArray())
      .catch((reason: unknown) => {
        if (isTransient(reason) || areCredentialsRefused(reason) || (reason as Error).name === "AccessDenied")
          throw reason;
      });
    return await head();
  }
}

async function* whole(body: AsyncIterable<Uint8Array>, length: number | undefined): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  for await (const part of body) {
    bytes += part.length;
    yield part;
  }
  if (bytes !== (length ?? bytes)) throw new TruncatedBody("the response was truncated");
}
