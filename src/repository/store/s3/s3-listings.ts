import type { _Object, ListObjectVersionsCommandInput } from "@aws-sdk/client-s3";
import type { ListedObject, Page, PageQuery } from "../remote/remote-service.ts";
import type { ArchiveTier } from "../store.ts";
import type { S3Call } from "./s3-client.ts";

/** GLACIER_IR is missing on purpose: its objects can be read at once. */
const archiveTiers: readonly ArchiveTier[] = [
  { name: "GLACIER", isCertain: true },
  { name: "DEEP_ARCHIVE", isCertain: true },
  { name: "INTELLIGENT_TIERING", isCertain: false },
];

/** An object that was written while the bucket kept no versions has the id "null". */
export const isVersionId = (id: string | undefined): id is string => id !== undefined && id !== "null";

export async function listObjects(
  { sdk, send, Bucket }: S3Call,
  { prefix, from, token, size }: PageQuery,
): Promise<Page> {
  const input = { Bucket, Prefix: prefix, StartAfter: from, ContinuationToken: token, MaxKeys: size };
  const { Contents = [], NextContinuationToken } = await send(new sdk.ListObjectsV2Command(input));
  return { objects: Contents.map(listed), next: NextContinuationToken };
}

/** Gives all versions as one page, because those of one object can be put in order only together. */
export async function listVersions({ sdk, send, Bucket }: S3Call, Prefix: string): Promise<Page> {
  const found: (ListedObject & { readonly rank: number })[] = [];
  let input: ListObjectVersionsCommandInput = { Bucket, Prefix };
  for (let isLast = false; !isLast; ) {
    const page = await send(new sdk.ListObjectVersionsCommand(input));
    for (const { VersionId: version = "null", ETag: tag, IsLatest, ...entry } of page.Versions ?? []) {
      found.push({ ...listed(entry), ...timeInId(version), version, tag, rank: IsLatest ? 2 : 0 });
    }
    for (const { VersionId: version = "null", IsLatest, ...entry } of page.DeleteMarkers ?? []) {
      found.push({ ...listed(entry), ...timeInId(version), version, isDeletion: true, rank: IsLatest ? 2 : 1 });
    }
    isLast = !page.IsTruncated || page.NextKeyMarker === undefined;
    input = { ...input, KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker };
  }
  // S3 lists the newest first, and the SDK takes the markers out of that order. Times have whole seconds.
  const objects = found
    .reverse()
    .sort((a, b) => Number(a.rank === 2) - Number(b.rank === 2) || +a.modified - +b.modified || a.rank - b.rank);
  return { objects, next: undefined, isVersioned: objects.some(({ version }) => isVersionId(version)) };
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
