import type { ObjectLockRetention } from "@aws-sdk/client-s3";
import { isRelightError, RelightError } from "../../../errors.ts";
import { inParallel } from "../../../in-parallel.ts";
import { countText } from "../../../text.ts";
import type { Store, StoredObject } from "../store.ts";
import { withOriginals } from "../versions.ts";
import type { S3Connection } from "./s3-connection.ts";
import { areCredentialsRefused, isDenied, isTransient, isUnsupported, statusOf } from "./s3-errors.ts";
import { isVersionId } from "./s3-history.ts";
import { headObject } from "./s3-objects.ts";

const dayMs = 24 * 3_600_000;
const atOnce = 16;

const notRenewed = (text: string, permission: string, cause: RelightError, renewed = 0): RelightError =>
  new RelightError("LOCKS_NOT_RENEWED", `${text}. ${cause.message}`, {
    ...{ cause, context: { renewed } },
    hint: `Allow this user ${permission}. Then, before the locks end, run: relight prune`,
  });

/** Whether the server has refused a request, and not the credentials. */
const lacksPermission = (error: unknown): error is RelightError => isRelightError(error) && isDenied(error.cause);

/** Implements `Store.renewLocks` with the default retention of the bucket. */
export async function renewLocks(
  connection: S3Connection,
  store: Pick<Store, "list" | "history">,
  isNeeded: (object: StoredObject) => boolean,
  now: Date,
): Promise<number> {
  const retention = await retentionFrom(connection, now).catch(async (error: unknown) => {
    if (!lacksPermission(error)) throw error;
    if (!(await mayHaveLocks(connection, store))) return undefined;
    const text = "no lock was renewed, because this user may not ask whether the bucket has locks";
    throw notRenewed(text, "s3:GetBucketObjectLockConfiguration", error);
  });
  if (retention === undefined) return 0;
  const listed = (await store.list("")).filter(isNeeded);
  let unlisted: RelightError | undefined;
  const originals = await withOriginals(store, listed).catch((error: unknown) => {
    if (!lacksPermission(error)) throw error;
    unlisted = error;
    return listed;
  });
  // Newer objects already have a longer lock.
  const needed = originals.filter(({ modified }) => modified <= now);
  const refusals: RelightError[] = [];
  await inParallel(needed, atOnce, async (object) => {
    // One object that cannot be locked must not cost the others their locks.
    await lockObject(connection, object, retention).catch((error: unknown) => {
      if (!lacksPermission(error)) throw error;
      refusals.push(error);
    });
  });
  const renewed = needed.length - refusals.length;
  if (refusals[0]) {
    const text = `the locks of ${countText(refusals.length, "object")} were not renewed`;
    throw notRenewed(text, "s3:PutObjectRetention and s3:GetObjectRetention", refusals[0], renewed);
  }
  if (unlisted) {
    const text = "only the newest version of each object was locked, which may not be the one that Relight wrote";
    throw notRenewed(text, "s3:ListBucketVersions and s3:GetObjectVersion", unlisted, renewed);
  }
  return renewed;
}

/** The lock that an object written at `now` would get. Undefined if the bucket has no default retention. */
export async function retentionFrom(connection: S3Connection, now: Date): Promise<ObjectLockRetention | undefined> {
  const answer = await connection.run((sdk, client) =>
    client.send(new sdk.GetObjectLockConfigurationCommand({ Bucket: connection.bucket })).catch((error: unknown) => {
      if (!isUnsupported(error)) throw error;
    }),
  );
  const { Mode, Days = 0, Years = 0 } = answer?.ObjectLockConfiguration?.Rule?.DefaultRetention ?? {};
  return Mode && { Mode, RetainUntilDate: new Date(now.getTime() + (Days + 365 * Years) * dayMs) };
}

/** Only a bucket with versions can have locks. It asks for the newest object: older ones may be from before the versions. */
async function mayHaveLocks(connection: S3Connection, store: Pick<Store, "list">): Promise<boolean> {
  const newest = (await store.list("packs/")).toSorted((a, b) => +a.modified - +b.modified).at(-1);
  const head = await headObject(connection, newest?.name ?? "config");
  return head === undefined || head.ObjectLockMode !== undefined || isVersionId(head.VersionId);
}

/** A longer lock that the object has already stays. */
async function lockObject(connection: S3Connection, object: StoredObject, lock: ObjectLockRetention): Promise<void> {
  const input = connection.at(object.name, object.version);
  await connection.run(async (sdk, client) => {
    try {
      await client.send(new sdk.PutObjectRetentionCommand({ ...input, Retention: lock }));
    } catch (error) {
      // It was deleted since it was listed. 405 is the answer for a delete marker.
      if (statusOf(error) === 404 || statusOf(error) === 405) return;
      if (isTransient(error) || areCredentialsRefused(error)) throw error;
      // A lock cannot be shortened.
      const locked = await client.send(new sdk.GetObjectRetentionCommand(input)).catch((reason: unknown) => {
        if (isTransient(reason) || areCredentialsRefused(reason)) throw reason;
      });
      if (Number(locked?.Retention?.RetainUntilDate ?? 0) < Number(lock.RetainUntilDate) - 1_000) throw error;
    }
  });
}
