import type { _Object } from "@aws-sdk/client-s3";
import type { ListedObject, Page, PageQuery } from "../remote/remote-service.ts";
import { RemoteFailure } from "../remote/remote-service.ts";
import type { ArchiveTier } from "../store.ts";
import type { S3Call } from "./s3-client.ts";
import { responseDate } from "./s3-response-date.ts";

/** GLACIER_IR is missing on purpose: its objects can be read at once. */
const archiveTiers: readonly ArchiveTier[] = [
  { name: "GLACIER", isCertain: true },
  { name: "DEEP_ARCHIVE", isCertain: true },
  { name: "INTELLIGENT_TIERING", isCertain: false },
];

/** An object that was written while the bucket kept no versions has the id "null". */
export const isVersionId = (id: string | undefined): id is string => id !== undefined && id !== "null";

/** The newest snapshots come last, so a part of a listing would pass for an older repository. */
const cutShort = (): RemoteFailure =>
  new RemoteFailure(
    "unusable",
    "the S3 server returned a truncated listing without a continuation token",
    "Upgrade the S3 server, or check any proxy in front of it.",
  );

export async function listObjects(
  { sdk, send, Bucket }: S3Call,
  { prefix, from, token, size }: PageQuery,
): Promise<Page> {
  const input = { Bucket, Prefix: prefix, StartAfter: from, ContinuationToken: token, MaxKeys: size };
  const result = await send(new sdk.ListObjectsV2Command(input));
  const { Contents = [], NextContinuationToken, IsTruncated } = result;
  if (IsTruncated && !NextContinuationToken) throw cutShort();
  return { objects: Contents.map(listed), next: NextContinuationToken, date: responseDate(result) };
}

export async function listVersions(
  { sdk, send, Bucket }: S3Call,
  { prefix, from, token, size }: PageQuery,
): Promise<Page> {
  // A listing begins after its marker.
  const markers = token ? (JSON.parse(token) as object) : { KeyMarker: from?.slice(0, -1) };
  const page = await send(new sdk.ListObjectVersionsCommand({ Bucket, Prefix: prefix, MaxKeys: size, ...markers }));
  const { Versions = [], DeleteMarkers = [], NextKeyMarker: KeyMarker, NextVersionIdMarker: VersionIdMarker } = page;
  if (page.IsTruncated && !KeyMarker) throw cutShort();
  const objects = [...Versions, ...DeleteMarkers].map((entry, at): ListedObject => {
    const { VersionId: version = "null", IsLatest: isLatest } = entry;
    const kind = at < Versions.length ? { tag: Versions[at]?.ETag } : { isDeletion: true };
    return { ...listed(entry), ...timeInId(version), version, isLatest, ...kind };
  });
  return {
    objects,
    next: page.IsTruncated ? JSON.stringify({ KeyMarker, VersionIdMarker }) : undefined,
    isVersioned: objects.some(({ version }) => isVersionId(version)),
    inOrder,
  };
}

/** S3 lists the newest first, and the SDK takes the markers out of that order. Times have whole seconds. */
function inOrder(versions: readonly ListedObject[]): readonly ListedObject[] {
  const after = (a = false, b = false): number => Number(a) - Number(b);
  return versions
    .toReversed()
    .sort((a, b) => after(a.isLatest, b.isLatest) || +a.modified - +b.modified || after(a.isDeletion, b.isDeletion));
}

function listed(
  entry: Pick<_Object, "Key" | "Size" | "LastModified"> & { readonly StorageClass?: string | undefined },
): ListedObject {
  const { Key: key = "", Size: bytes = 0, LastModified: modified = new Date(0), StorageClass } = entry;
  return { key, bytes, modified, archiveTier: archiveTiers.find(({ name }) => name === StorageClass) };
}

const ulidDigits = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

/**
 * versitygw dates an old version by its replacement, and a delete marker by the object that it hides. Its ids are ULIDs,
 * which begin with the true time. Other servers' ids have another form, and give nothing.
 */
function timeInId(id: string): { readonly modified?: Date } {
  if (!/^[0-7][0-9A-HJKMNP-TV-Z]{25}$/.test(id)) return {};
  return { modified: new Date([...id.slice(0, 10)].reduce((ms, digit) => 32 * ms + ulidDigits.indexOf(digit), 0)) };
}
