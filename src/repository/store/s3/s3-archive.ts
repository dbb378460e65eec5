import { type ArchivedObject, RemoteFailure } from "../remote/remote-service.ts";
import type { ArchiveState } from "../store.ts";
import type { S3Call } from "./s3-client.ts";
import { headObject } from "./s3-reads.ts";

/** For Glacier Flexible Retrieval, Glacier Deep Archive, and the archive tiers of Intelligent-Tiering. */
export async function archiveState(call: S3Call, object: ArchivedObject): Promise<ArchiveState> {
  const head = await headObject(call, object);
  if (head === undefined) throw new RemoteFailure("missing", "object not found");
  if (head.Restore?.includes('ongoing-request="true"')) return "thawing";
  if (head.ArchiveStatus !== undefined) return "archived";
  return object.archiveTier?.isCertain && head.Restore === undefined ? "archived" : "readable";
}

export async function thaw(
  { sdk, send, Bucket }: S3Call,
  { key, version, archiveTier }: ArchivedObject,
  days: number,
): Promise<void> {
  // Intelligent-Tiering moves the object back instead of making a copy, and refuses a number of days.
  const input = { Bucket, Key: key, VersionId: version, RestoreRequest: archiveTier?.isCertain ? { Days: days } : {} };
  await send(new sdk.RestoreObjectCommand(input)).catch((error: Error) => {
    if (!["RestoreAlreadyInProgress", "ObjectAlreadyInActiveTierError"].includes(error.name)) throw error;
  });
}
