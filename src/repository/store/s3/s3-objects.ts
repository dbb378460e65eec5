import type { Readable } from "node:stream";
import type { _Object, GetObjectCommandOutput, HeadObjectCommandOutput } from "@aws-sdk/client-s3";
import type { ListPage } from "../list-pages.ts";
import { type ArchiveTier, type ByteRange, gatherPaced, type Pace, type StoredObject } from "../store.ts";
import type { S3Connection } from "./s3-connection.ts";
import { areCredentialsRefused, NotS3, statusOf, TruncatedBody } from "./s3-errors.ts";

/** GLACIER_IR is missing on purpose: its objects can be read at once. */
const archiveTiers: readonly ArchiveTier[] = [
  { name: "GLACIER", isCertain: true },
  { name: "DEEP_ARCHIVE", isCertain: true },
  { name: "INTELLIGENT_TIERING", isCertain: false },
];

/** Converts an entry of a listing. */
export function listedObject(
  { prefix }: S3Connection,
  entry: Pick<_Object, "Key" | "Size" | "LastModified"> & { readonly StorageClass?: string | undefined },
): StoredObject {
  const { Key = "", Size = 0, LastModified = new Date(0), StorageClass } = entry;
  const archiveTier = archiveTiers.find(({ name }) => name === StorageClass);
  return { name: Key.slice(prefix.length), bytes: Size, modified: LastModified, ...(archiveTier && { archiveTier }) };
}

export const rangeInput = (range: ByteRange | undefined): { readonly Range?: string } =>
  range ? { Range: `bytes=${range.offset}-${range.offset + range.length - 1}` } : {};

/** Receives the body of the answer to a GET. */
export async function readBody(
  request: Promise<GetObjectCommandOutput>,
  range: ByteRange | undefined,
  pace: Pace | undefined,
): Promise<Uint8Array> {
  const answer = await request.catch((error: unknown) => {
    if (statusOf(error) !== 416) throw error;
  });
  // The range starts after the end of the object.
  if (!answer) return new Uint8Array();
  if (answer.ETag === undefined) throw new NotS3();
  const bytes = pace
    ? await gatherPaced(answer.Body as Readable, pace)
    : ((await answer.Body?.transformToByteArray()) ?? new Uint8Array());
  if (bytes.length !== (answer.ContentLength ?? bytes.length)) throw new TruncatedBody("the answer was cut short");
  // A server without range support sends the whole object.
  return range && answer.ContentRange === undefined ? bytes.subarray(range.offset, range.offset + range.length) : bytes;
}

/** Returns undefined if the object does not exist. Throws the store's errors. */
export async function headObject(
  connection: S3Connection,
  name: string,
  version?: string,
): Promise<HeadObjectCommandOutput | undefined> {
  const input = connection.at(name, version);
  return await connection.run(async (sdk, client) => {
    try {
      return await client.send(new sdk.HeadObjectCommand(input));
    } catch (error) {
      if (statusOf(error) === 404) return undefined;
      if (statusOf(error) !== 400 && statusOf(error) !== 403) throw error;
      // The answer to a HEAD has no body, so only a GET tells an expired token from a missing permission.
      const range = { offset: 0, length: 1 };
      await readBody(client.send(new sdk.GetObjectCommand({ ...input, ...rangeInput(range) })), range, undefined).catch(
        (reason: unknown) => {
          if (areCredentialsRefused(reason) || (reason as Error).name === "AccessDenied") throw reason;
        },
      );
      return await client.send(new sdk.HeadObjectCommand(input));
    }
  }, name);
}

/** Reads the first page of a listing that has objects. Many deletions in a row can make pages empty. */
export function listPage(connection: S3Connection, prefix: string, after: string | undefined): Promise<ListPage> {
  return connection.run(async (sdk, client) => {
    const StartAfter = after === undefined ? undefined : connection.prefix + after;
    const input = { Bucket: connection.bucket, Prefix: connection.prefix + prefix, StartAfter };
    for await (const { Contents = [], IsTruncated } of sdk.paginateListObjectsV2({ client }, input)) {
      // A server may ignore where the listing is to begin.
      const objects = Contents.map((entry) => listedObject(connection, entry)).filter(
        ({ name }) => name > (after ?? ""),
      );
      if (objects.length > 0) return { objects, isLast: !IsTruncated };
    }
    return { objects: [], isLast: true };
  });
}
