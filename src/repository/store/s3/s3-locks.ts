import type { ObjectLockMode, ObjectLockRetention } from "@aws-sdk/client-s3";
import {
  type Lock,
  type LockSigns,
  type ObjectKey,
  type OriginalKey,
  RemoteFailure,
} from "../remote/remote-service.ts";
import type { S3Call } from "./s3-client.ts";
import { isDeclined, isRetainedObjectError, isUnsupported, statusOf } from "./s3-errors.ts";
import { isVersionId } from "./s3-listings.ts";
import { headObject } from "./s3-reads.ts";

const dayMs = 24 * 3_600_000;

export const lockMode = ({ isFinal }: Pick<Lock, "isFinal">): ObjectLockMode => (isFinal ? "COMPLIANCE" : "GOVERNANCE");

/** Undefined if the bucket has no default retention. */
export async function lockRule({
  sdk,
  send,
  Bucket,
}: S3Call): Promise<{ readonly ms: number; readonly isFinal: boolean } | undefined> {
  const answer = await send(new sdk.GetObjectLockConfigurationCommand({ Bucket })).catch((error: unknown) => {
    if (!isUnsupported(error)) throw error;
  });
  const { Mode, Days = 0, Years = 0 } = answer?.ObjectLockConfiguration?.Rule?.DefaultRetention ?? {};
  return Mode && { ms: (Days + 365 * Years) * dayMs, isFinal: Mode === "COMPLIANCE" };
}

/** A longer lock that the object has already stays, and so does the mode of its lock. */
export async function lockObject(
  call: S3Call,
  { key, version, isOverwritten }: OriginalKey,
  lock: Lock,
): Promise<void> {
  const { sdk, send, Bucket } = call;
  // versitygw does not find the version "null" of an object that is older than the bucket's versions.
  const object = { key, version: isOverwritten ? version : undefined };
  const Retention = { Mode: lockMode(lock), RetainUntilDate: lock.until };
  const extend = (Retention: ObjectLockRetention): Promise<unknown> =>
    send(new sdk.PutObjectRetentionCommand({ Bucket, Key: object.key, VersionId: object.version, Retention }));
  try {
    await extend(Retention);
  } catch (error) {
    // It was deleted since it was listed. 405 is the answer for a delete marker.
    if (statusOf(error) === 404 || statusOf(error) === 405) return;
    if (!isDeclined(error)) throw error;
    const current = await retentionOf(call, object);
    // A lock cannot be shortened.
    if (Number(current?.RetainUntilDate ?? 0) >= Number(lock.until) - 1_000) return;
    // Nor can its mode be changed. The bucket's default may have changed since, and listings do not show the mode.
    if (current?.Mode && current.Mode !== Retention.Mode) await extend({ ...Retention, Mode: current.Mode });
    else throw (error as Error).name === "InvalidRequest" ? refusedExtension(error as Error) : error;
  }
}

/** MinIO's refusal, for which others say "AccessDenied". It concerns only this object. */
const refusedExtension = (cause: Error): RemoteFailure =>
  new RemoteFailure("permission", `the lock cannot be extended (${cause.name}: ${cause.message})`, undefined, {
    cause,
  });

/** Implements `RemoteLocks.signs`. */
export async function signsOfLocks(call: S3Call, key: string, spareKey: string): Promise<LockSigns> {
  const { sdk, send, Bucket } = call;
  const head = await headObject(call, { key });
  if (head?.ObjectLockMode || (await retentionOf(call, { key }))?.RetainUntilDate) return "locks";
  const otherwise = isVersionId(head?.VersionId) ? "versions" : "none";
  try {
    await send(new sdk.PutObjectCommand({ Bucket, Key: spareKey, Body: Buffer.from("Deleted at once.") }));
  } catch (error) {
    if (!isDeclined(error)) throw error;
    // Amazon refuses a write without a checksum only in a bucket with a default retention. It takes no permission to see that.
    return (error as Error).name === "InvalidRequest" ? "locks" : otherwise;
  }
  // A prune deletes it if the server refuses now.
  await send(new sdk.DeleteObjectCommand({ Bucket, Key: spareKey })).catch((error: unknown) => {
    if (!isRetainedObjectError(error)) throw error;
  });
  return otherwise;
}

/** Undefined also if the server does not tell. */
async function retentionOf(
  { sdk, send, Bucket }: S3Call,
  { key, version }: ObjectKey,
): Promise<ObjectLockRetention | undefined> {
  try {
    return (await send(new sdk.GetObjectRetentionCommand({ Bucket, Key: key, VersionId: version }))).Retention;
  } catch (error) {
    if (!isDeclined(error)) throw error;
    return undefined;
  }
}
