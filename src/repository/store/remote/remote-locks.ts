import { randomBytes } from "node:crypto";
import { RelightError } from "../../../errors.ts";
import { inParallel } from "../../../system/in-parallel.ts";
import type { RenewedLocks } from "../store.ts";
import type { RemoteBucket } from "./remote-bucket.ts";
import type { RemoteVersion } from "./remote-history.ts";
import { RemoteFailure, unlessReason } from "./remote-service.ts";

const locksAtOnce = 16;

/**
 * Locks the needed objects for the bucket's default retention from `now`. A longer lock stays. Throws
 * LOCKS_NOT_RENEWED, and a RemoteFailure.
 */
export async function renewLocks(
  bucket: RemoteBucket,
  listNeeded: () => Promise<readonly RemoteVersion[]>,
  now: Date,
): Promise<RenewedLocks> {
  const { address, connection } = bucket;
  let renewed = 0;
  const notRenewed = (why: string, hint: string | undefined): RelightError =>
    new RelightError("LOCKS_NOT_RENEWED", `${address}: the locks were not renewed: ${why}`, {
      hint,
      context: { renewed },
    });
  const permissions = await connection.run(async ({ service }) => service.lockPermissions);
  const spareKey = (): string => bucket.at(`check-${randomBytes(8).toString("hex")}`).key;
  const rule = await connection
    .run(({ service, signal }) => service.lockRule(spareKey(), signal))
    .catch(async (failure: unknown) => {
      unlessReason("permission")(failure);
      // The usual roles do not show a bucket's settings. That matters only if its objects are locked.
      if (!(await listNeeded()).some(({ lock }) => lock)) return undefined;
      throw notRenewed((failure as RemoteFailure).message, permissions);
    });
  if (rule === undefined) return { renewed };
  if ("instead" in rule) {
    // The owner has chosen this kind of lock, and no later prune could do better.
    const text = "the store's locks end a fixed time after each object was written, even if newer backups need it";
    return { renewed, warning: `${text}. ${rule.instead}` };
  }

  const until = new Date(now.getTime() + rule.ms);
  let refusal: RemoteFailure | undefined;
  // Newer objects already have a longer lock.
  const needed = (await listNeeded()).filter(({ modified }) => modified <= now);
  await inParallel(needed, locksAtOnce, async (object) => {
    // An object keeps the mode that it has, because a change takes more permissions.
    const lock = { until, isFinal: object.lock?.isFinal ?? rule.isFinal };
    try {
      if (object.lock === undefined || object.lock.until < until) {
        const at = bucket.at(object.name, object.version);
        await connection.run(({ service, signal }) => service.lock(at, lock, signal));
      }
      renewed++;
    } catch (failure) {
      // One object that cannot be locked must not leave the others without a lock.
      if (!(failure instanceof RemoteFailure) || failure.reason === "transient") throw failure;
      if (failure.reason !== "missing") refusal ??= failure;
    }
  });
  if (refusal) throw notRenewed(refusal.message, refusal.reason === "permission" ? permissions : refusal.hint);
  return { renewed };
}
