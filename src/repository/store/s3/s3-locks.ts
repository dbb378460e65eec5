import { randomBytes } from "node:crypto";
import type { ObjectLockRetention } from "@aws-sdk/client-s3";
import { ignoring, isRelightError, RelightError } from "../../../errors.ts";
import { inParallel } from "../../../system/in-parallel.ts";
import { countText } from "../../../text/text.ts";
import type { RenewedLocks, Store, StoredObject } from "../store.ts";
import { withOriginals } from "../versions.ts";
import type { S3Connection } from "./s3-connection.ts";
import { areCredentialsRefused, isDenied, isTransient, isUnsupported, statusOf } from "./s3-errors.ts";
import { isVersionId } from "./s3-history.ts";
import { headObject } from "./s3-objects.ts";

const dayMs = 24 * 3_600_000;
const atOnce = 16;

const notRenewed = (text: string, permission: string, cause: RelightError, renewed = 0): RelightError =>
  new RelightError("LOCKS_NOT_RENEWED", `${text}. ${cause.message}`, {
    cause,
    context: { renewed },
    hint: `Allow this user ${permission}. Then, before the locks end, run: relight prune`,
  });

/** Returns the error if the server has refused a request, and not the credentials. Throws other errors. */
function refusalOnly(error: unknown): RelightError {
  if (isRelightError(error) && isDenied(error.cause ?? {})) return error;
  throw error;
}

/** Implements `Store.renewLocks` with the default retention of the bucket. */
export async function renewLocks(
  connection: S3Connection,
  store: Pick<Store, "list" | "delete" | "history">,
  isNeeded: (object: StoredObject) => boolean,
  now: Date,
): Promise<RenewedLocks> {
  const retention = await retentionFrom(connection, now).catch(refusalOnly);
  if (retention instanceof RelightError) return await withoutRetention(connection, store, retention);
  if (retention === undefined) return { renewed: 0 };
  const listed = (await store.list("")).filter(isNeeded);
  const found = await withOriginals(store, listed).catch(refusalOnly);
  const originals = found instanceof RelightError ? listed : found;
  // Newer objects already have a longer lock.
  const needed = originals.filter(({ modified }) => modified <= now);
  const refusals: RelightError[] = [];
  await inParallel(needed, atOnce, async (object) => {
    // One object that cannot be locked must not cost the others their locks.
    const refusal = await lockObject(connection, object, retention).catch(refusalOnly);
    if (refusal) refusals.push(refusal);
  });
  const renewed = needed.length - refusals.length;
  if (refusals[0]) {
    const text = `the locks of ${countText(refusals.length, "object")} were not renewed`;
    throw notRenewed(text, "s3:PutObjectRetention and s3:GetObjectRetention", refusals[0], renewed);
  }
  if (originals === found) return { renewed };
  const text =
    "the newest version of each object was locked, because this user cannot see whether somebody overwrote it";
  return { renewed, warning: `${text}. Allow this user s3:ListBucketVersions and s3:GetObjectVersion.` };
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

/** For a user who may not ask for the bucket's retention. That is a failure only if there is a sign of locks. */
async function withoutRetention(
  connection: S3Connection,
  store: Pick<Store, "list" | "delete">,
  refusal: RelightError,
): Promise<RenewedLocks> {
  const permission = "s3:GetBucketObjectLockConfiguration";
  // Older objects may be from before the versions.
  const newest = (await store.list("packs/")).toSorted((a, b) => +a.modified - +b.modified).at(-1)?.name ?? "config";
  const head = await headObject(connection, newest);
  if (head?.ObjectLockMode || (await hasRetention(connection, newest)) || (await demandsChecksum(connection, store))) {
    throw notRenewed("no lock was renewed, because this user may not read the bucket's retention", permission, refusal);
  }
  // Only a bucket with versions can have locks.
  if (!isVersionId(head?.VersionId)) return { renewed: 0 };
  const text = "this user may not ask whether the bucket has locks. If it has, they were not renewed";
  return { renewed: 0, warning: `${text}. Allow this user ${permission}.` };
}

/** False also if the server does not tell. */
async function hasRetention(connection: S3Connection, name: string): Promise<boolean> {
  const answer = await connection
    .run((sdk, client) => client.send(new sdk.GetObjectRetentionCommand(connection.at(name))))
    .catch(ignoring("STORE_DENIED", "STORE_FAILED"));
  return answer?.Retention?.RetainUntilDate !== undefined;
}

/** Amazon refuses a write without a checksum only in a bucket with a default retention. It takes no permission to see that. */
async function demandsChecksum(connection: S3Connection, store: Pick<Store, "delete">): Promise<boolean> {
  const name = `check-${randomBytes(8).toString("hex")}`;
  const input = { ...connection.at(name), Body: Buffer.from("Deleted at once.") };
  try {
    await connection.run((sdk, client) => client.send(new sdk.PutObjectCommand(input)));
  } catch (error) {
    if (!isRelightError(error, "STORE_DENIED", "STORE_FAILED")) throw error;
    return (error.cause as Error | undefined)?.name === "InvalidRequest";
  }
  await store.delete(name);
  return false;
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
