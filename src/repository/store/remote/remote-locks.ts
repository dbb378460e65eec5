import { randomBytes } from "node:crypto";
import { RelightError } from "../../../errors.ts";
import { inParallel } from "../../../system/in-parallel.ts";
import { countText } from "../../../text/text.ts";
import type { RenewedLocks, Store, StoredObject } from "../store.ts";
import type { RemoteBucket } from "./remote-bucket.ts";
import type { LockedObject, RemoteHistory } from "./remote-history.ts";
import { type LockSigns, RemoteFailure, type RemoteLocks, unlessReason } from "./remote-service.ts";

const lockConcurrency = 16;

type LockedStore = Pick<Store, "list"> & { readonly history: RemoteHistory };
type IsNeeded = (object: StoredObject) => boolean;

interface Needed {
  readonly objects: readonly LockedObject[];
  /** Set if these are the newest versions, which need not be the originals. */
  readonly warning?: string;
}

/**
 * Locks the needed objects for the bucket's default retention from `now`. A longer lock stays. Throws
 * LOCKS_NOT_RENEWED, the store's errors and a RemoteFailure.
 */
export async function renewLocks(
  bucket: RemoteBucket,
  store: LockedStore,
  isNeeded: IsNeeded,
  now: Date,
): Promise<RenewedLocks> {
  const { connection } = bucket;
  const { locks, rule } = await connection.run(async ({ service, signal }) => ({
    locks: service.locks,
    rule: await service.locks.rule(spareKey(bucket), signal).catch((error: unknown) => {
      const failure = service.failureOf(error);
      if (failure.reason !== "permission") throw failure;
      return failure;
    }),
  }));
  if (rule instanceof RemoteFailure) {
    // The usual roles do not show a bucket's settings. That matters only if its objects are locked.
    const signs = await signsOfLocks(bucket, store, isNeeded, locks);
    const text = "object locks were not renewed: no permission to read the bucket's retention settings";
    if (signs === "locks") throw notRenewed(bucket, text, rule, inTime(locks.ruleHint), 0);
    if (signs === "none") return { renewed: 0 };
    const doubt = "object locks were not renewed: no permission to check whether the bucket uses them";
    return { renewed: 0, warning: `${doubt}. ${locks.ruleHint}` };
  }
  if (rule === undefined) return { renewed: 0 };
  if ("instead" in rule) {
    // The owner has chosen this kind of lock, and no later prune could do better.
    const text =
      "object locks in this bucket cannot be extended and will expire even if newer backups still need the objects";
    return { renewed: 0, warning: `${text}. ${rule.instead}` };
  }

  const until = new Date(now.getTime() + rule.ms);
  const { objects, warning } = await listNeeded(store, isNeeded, locks);
  // Newer objects already have a longer lock.
  const older = objects.filter(({ modified }) => modified <= now);
  const refusals: RemoteFailure[] = [];
  let renewed = 0;
  await inParallel(older, lockConcurrency, async (object) => {
    // An object keeps the mode that it has, because a change takes more permissions.
    const lock = { until, isFinal: object.lock?.isFinal ?? rule.isFinal };
    try {
      // Services tell whole seconds, and refuse to shorten a lock by a part of one.
      if (object.lock === undefined || +object.lock.until < +until - 1_000) {
        const at = { ...bucket.at(object.name, object.version), isOverwritten: object.isOverwritten ?? false };
        await connection.run(({ service, signal }) => service.locks.set(at, lock, signal));
      }
      renewed++;
    } catch (failure) {
      // One object that cannot be locked must not leave the others without a lock.
      if (!(failure instanceof RemoteFailure)) throw failure;
      if (!(locks.refusals?.includes(failure.reason) ?? failure.reason !== "transient")) throw failure;
      if (failure.reason !== "missing") refusals.push(failure);
    }
  });
  const [refusal] = refusals;
  if (refusal === undefined) return warning ? { renewed, warning } : { renewed };
  const text = `failed to renew the lock on ${countText(refusals.length, "object")}`;
  const hint = refusal.reason === "permission" ? inTime(locks.setHint) : refusal.hint;
  throw notRenewed(bucket, text, refusal, hint, renewed);
}

async function listNeeded(store: LockedStore, isNeeded: IsNeeded, { versionsHint }: RemoteLocks): Promise<Needed> {
  const listed = (await store.list("")).filter(isNeeded);
  try {
    return { objects: await store.history.originals(listed) };
  } catch (failure) {
    if (versionsHint === undefined) throw failure;
    unlessReason("permission")(failure);
    const text = "no permission to check for overwritten objects, so the latest version of each object was locked";
    return { objects: listed, warning: `${text}. ${versionsHint}` };
  }
}

async function signsOfLocks(
  bucket: RemoteBucket,
  store: LockedStore,
  isNeeded: IsNeeded,
  locks: RemoteLocks,
): Promise<LockSigns> {
  if (!locks.signs)
    return (await listNeeded(store, isNeeded, locks)).objects.some(({ lock }) => lock) ? "locks" : "none";
  // Older objects may be from before the locks.
  const newest = (await store.list("packs/")).toSorted((a, b) => +a.modified - +b.modified).at(-1)?.name ?? "config";
  const key = bucket.at(newest).key;
  const spare = spareKey(bucket);
  return await bucket.connection.run(
    async ({ service, signal }) => service.locks.signs?.(key, spare, signal) ?? "none",
  );
}

const spareKey = (bucket: RemoteBucket): string => bucket.at(`check-${randomBytes(8).toString("hex")}`).key;

const inTime = (hint: string): string =>
  `${hint} Locks are renewed during pruning. Before they expire, run: relight prune`;

const notRenewed = (
  { address }: RemoteBucket,
  text: string,
  { message, cause }: RemoteFailure,
  hint: string | undefined,
  renewed: number,
): RelightError =>
  new RelightError("LOCKS_NOT_RENEWED", `${text}. ${address}: ${message}`, { cause, hint, context: { renewed } });
