import type { ObjectLockRetentionMode, S3Client, S3ServiceException } from "@aws-sdk/client-s3";

type Sdk = typeof import("@aws-sdk/client-s3");

/** A bucket's default Object Lock retention. */
export interface BucketLock {
  readonly mode: ObjectLockRetentionMode;
  readonly ms: number;
}

const dayMs = 24 * 3_600_000;

/** Returns undefined if the bucket has no default retention, or does not report it. */
export async function lockOfBucket(sdk: Sdk, client: S3Client, bucket: string): Promise<BucketLock | undefined> {
  try {
    const answer = await client.send(new sdk.GetObjectLockConfigurationCommand({ Bucket: bucket }));
    const { Mode, Days = 0, Years = 0 } = answer.ObjectLockConfiguration?.Rule?.DefaultRetention ?? {};
    return Mode && { mode: Mode, ms: (Days + 365 * Years) * dayMs };
  } catch (error) {
    const { $metadata, name } = error as S3ServiceException;
    const status = $metadata?.httpStatusCode ?? 0;
    // Many servers do not support locks, and many users lack the permission to query them.
    if ((status >= 400 && status < 500 && status !== 429) || name === "NotImplemented") return undefined;
    throw error;
  }
}

/** Locks an object until the given time. A longer existing lock stays. */
export async function lockObject(
  sdk: Sdk,
  client: S3Client,
  object: { readonly Bucket: string; readonly Key: string },
  { mode, until }: { readonly mode: ObjectLockRetentionMode; readonly until: Date },
): Promise<void> {
  const retention = { Mode: mode, RetainUntilDate: until };
  try {
    await client.send(new sdk.PutObjectRetentionCommand({ ...object, Retention: retention }));
  } catch (error) {
    if ((error as S3ServiceException).$metadata?.httpStatusCode === 404) return;
    // A lock cannot be shortened.
    const locked = await client.send(new sdk.GetObjectRetentionCommand(object)).catch(() => undefined);
    if ((locked?.Retention?.RetainUntilDate?.getTime() ?? 0) < until.getTime() - 1_000) throw error;
  }
}
