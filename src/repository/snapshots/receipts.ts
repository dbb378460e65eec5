// A receipt is an empty object that says "this snapshot must exist". It is written after its snapshot and deleted before
// it, so a kill at any step leaves at worst a snapshot without a receipt. A receipt without a snapshot therefore proves
// that something other than Relight has deleted the snapshot. A withdrawal cancels a receipt, even one that comes later.
//
// Invariant: Relight never lowers the highest id among the snapshots, receipts and withdrawals of a site. A host that
// has seen a higher id thus knows that the repository was rolled back.
import { ignoring } from "../../errors.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { dayMs } from "../../time/duration.ts";
import { isWithdrawal, tryDelete, withdrawalOf, withdrawalSuffix, withoutWithdrawn } from "../store/deletions.ts";
import { listOwn, listOwnEnds } from "../store/object-names.ts";
import { isDated, type Store, type StoredObject, unlessWithheld } from "../store/store.ts";
import type { Catalogue } from "./catalogue.ts";
import { perStreamMarker } from "./expiry-notes.ts";

export const receiptPrefix = "receipts/";
export const snapshotPrefix = "snapshots/";

/** A run may sleep for this long between its snapshot and its receipt. */
const maxReceiptDelayMs = dayMs;

type Site = Pick<Catalogue, "withSetAside">;

/** An object, and the id of the snapshot that it is or belongs to. */
export type WithId = StoredObject & { readonly id: string };

const withId = (object: StoredObject): WithId => ({
  ...object,
  id: object.name.slice(object.name.indexOf("/") + 1).replace(withdrawalSuffix, ""),
});

/** Includes the snapshots that are set aside. `idPrefix` and `after` only make the listing cheaper. */
async function listSnapshots({ withSetAside }: Site, idPrefix = "", after?: string): Promise<readonly WithId[]> {
  const objects = await listOwn(withSetAside.store, snapshotPrefix + idPrefix, after && snapshotPrefix + after);
  return objects.filter(({ name }) => isDated(name, snapshotPrefix) && name !== perStreamMarker).map(withId);
}

/** Includes the withdrawals. A folder that this user may not read counts as empty, because it must stop no command. */
async function listReceipts(
  { withSetAside }: Site,
  idPrefix = "",
  after?: string,
  isKnown?: (name: string) => boolean,
): Promise<readonly WithId[]> {
  const listing = listOwn(withSetAside.store, receiptPrefix + idPrefix, after && receiptPrefix + after, isKnown);
  return ((await listing.catch(unlessWithheld)) ?? []).map(withId);
}

/**
 * The ids of the snapshots that must exist. With `newest`, the cost is constant, and older ids may be left out. A
 * directory does not `stat` the receipts of the ids in `except`.
 */
export async function listExpectedIds(
  site: Site,
  { newest = false, except = new Set<string>() } = {},
): Promise<readonly string[]> {
  const isExcepted = (name: string): boolean => except.has(name.slice(receiptPrefix.length));
  const listed = newest
    ? await listOwnEnds(site.withSetAside.store, receiptPrefix).catch(unlessWithheld)
    : { objects: await listReceipts(site, "", undefined, isExcepted), wholeFrom: undefined };
  const receipts = withoutWithdrawn(listed?.objects ?? []).filter(({ name }) => name >= (listed?.wholeFrom ?? ""));
  return receipts.flatMap((receipt) => (isExcepted(receipt.name) ? [] : withId(receipt).id));
}

/** The ids of the snapshots that must exist, and did not a moment ago. */
export async function listUnmatchedIds(site: Site): Promise<readonly string[]> {
  return await listExpectedIds(site, { except: new Set((await listSnapshots(site)).map(({ id }) => id)) });
}

/** What has become of some snapshots that may be absent. */
export interface Absences {
  readonly absent: ReadonlySet<string>;
  /** The receipts of those that were deleted without Relight. */
  readonly orphans: readonly WithId[];
  /** The ids of those with neither a receipt nor a withdrawal. They were forgotten, or rolled back. */
  readonly traceless: readonly string[];
}

/** The ids must come from before the call. It makes at most two listings. Throws the store's errors. */
export async function findAbsences(site: Site, ids: readonly string[]): Promise<Absences> {
  if (ids.length === 0) return { absent: new Set(), orphans: [], traceless: [] };
  // The order matters: once a concurrent `forget` has deleted a snapshot, its receipt is gone too.
  const present = new Set((await listSnapshots(site, commonPrefix(ids))).map(({ id }) => id));
  const absent = new Set(ids.filter((id) => !present.has(id)));
  const listed = absent.size > 0 ? await listReceipts(site, commonPrefix([...absent])) : [];
  const traces = listed.filter(({ id }) => absent.has(id));
  return {
    absent,
    orphans: withoutWithdrawn(traces).map(withId),
    traceless: [...absent.difference(new Set(traces.map(({ id }) => id)))],
  };
}

export function commonPrefix(ids: readonly string[]): string {
  const sorted = ids.toSorted();
  const [first = "", last = ""] = [sorted[0], sorted.at(-1)];
  let length = 0;
  while (length < first.length && first[length] === last[length]) length++;
  return first.slice(0, length);
}

/** Whether the site has a trace of a later snapshot, which may have let retention delete this one. */
export async function hasSuccessor(site: Site, id: string): Promise<boolean> {
  const isLater = (object: WithId): boolean => object.id > id;
  // The order matters: a concurrent `forget` writes a withdrawal before it deletes the newest snapshot.
  return (await listSnapshots(site, "", id)).some(isLater) || (await listReceipts(site, "", id)).some(isLater);
}

/** The snapshots after this one that have neither a receipt nor a withdrawal, oldest first. */
export async function listWithoutReceipt(site: Site, after: string): Promise<readonly WithId[]> {
  const snapshots = await listSnapshots(site, "", after);
  const withTrace = new Set((await listReceipts(site, "", after)).map(({ id }) => id));
  return snapshots.filter(({ id }) => id > after && !withTrace.has(id));
}

/** Idempotent. Throws the store's errors. */
export async function writeReceipt(store: Pick<Store, "put">, id: string): Promise<void> {
  await store.put(receiptPrefix + id, new Uint8Array()).catch(ignoring("OBJECT_EXISTS"));
}

/** Tells every host that the snapshot need not exist. Idempotent. Throws the store's errors. */
export async function withdrawReceipt(site: Pick<Catalogue, "writeNote">, id: string): Promise<void> {
  await site.writeNote(withdrawalOf(receiptPrefix + id), {}).catch(ignoring("OBJECT_EXISTS"));
}

export interface Deletion {
  readonly deleting: Catalogue["deleting"];
  /** Default: one at a time, in the order of the ids. */
  readonly concurrency?: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * The only way to delete snapshots without an alarm. Returns the ids of those that are gone: a snapshot stays if the
 * store refuses to delete it or its receipt. It also works on a full store. Throws the store's other errors.
 */
export async function deleteSnapshots(
  site: Site,
  ids: readonly string[],
  { deleting, concurrency = 1, signal }: Deletion,
): Promise<ReadonlySet<string>> {
  const deleted = new Set<string>();
  if (ids.length === 0) return deleted;
  const [snapshots, receipts] = [await listSnapshots(site), await listReceipts(site)];
  const withReceipt = new Set(receipts.filter((object) => !isWithdrawal(object)).map(({ id }) => id));
  const needsWithdrawal = idsToWithdraw(snapshots, receipts);
  const tryWithdraw = (id: string): Promise<boolean | undefined> =>
    withdrawReceipt(site.withSetAside, id).then(() => true, ignoring("STORE_FAILED", "STORE_DENIED", "FILE_SYSTEM"));
  await inParallel(ids, concurrency, async (id) => {
    signal?.throwIfAborted();
    if (withReceipt.has(id) && !(await tryDelete(deleting, receiptPrefix + id))) return;
    const isSettled = !needsWithdrawal.has(id) || (await tryWithdraw(id));
    if (!(await tryDelete(deleting, snapshotPrefix + id))) return;
    deleted.add(id);
    // The deletion may have made room.
    if (!isSettled) await tryWithdraw(id);
  });
  return deleted;
}

/**
 * The snapshots whose deletion must leave a withdrawal: the newest one, and those whose run may still write its receipt.
 * A site without any receipt is from an earlier release. Pure.
 */
function idsToWithdraw(snapshots: readonly WithId[], receipts: readonly WithId[]): ReadonlySet<string> {
  const withTrace = new Set(receipts.map(({ id }) => id));
  const lastWriteMs = snapshots.reduce((last, { modified }) => Math.max(last, Number(modified)), 0);
  const mayGetReceipt = ({ id, modified }: WithId): boolean =>
    withTrace.size > 0 && !withTrace.has(id) && lastWriteMs - Number(modified) < maxReceiptDelayMs;
  const ids = new Set([...snapshots.filter(mayGetReceipt), ...snapshots.slice(-1)].map(({ id }) => id));
  return ids.difference(new Set(receipts.filter(isWithdrawal).map(({ id }) => id)));
}
