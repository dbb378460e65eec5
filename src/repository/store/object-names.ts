import { claimSuffix } from "./claims.ts";
import { isDated, type Store, type StoredObject } from "./store.ts";

const time = String.raw`\d{8}T\d{6}\.\d+Z`;
const snapshot = `${time}-[0-9a-f]+`;

/** The names that Relight writes: see docs/design/repository.md. */
const ownNames = new RegExp(
  String.raw`^(?:site-\d+/)?(?:${[
    "config",
    String.raw`site-list/\d{6}-\d{8}`,
    "keys/(?:[0-9a-f]{8}|[0-9a-f]{12})(?:-withdrawn)?",
    "key-info/(?:[0-9a-f]{8}|[0-9a-f]{12})-(?:name|link-[0-9a-f]{16})",
    "(?:packs|attachments)/[0-9a-f]{32}",
    String.raw`packs/trimmed-[0-9a-f]{32}-\d{6}-[0-9a-f]{24}`,
    `snapshots/(?:hold-)?${snapshot}`,
    `snapshots/hold-${snapshot}-manual`,
    "snapshots/(?:prune|pending|pending-copy|release|unwanted|expired)-[0-9a-f]{16}(?:-withdrawn)?",
    String.raw`snapshots/clock-\d{8}-[0-9a-f]{8}`,
    `receipts/${snapshot}(?:-withdrawn)?`,
    `sites/${snapshot}`,
    `(?:reports|history)/${snapshot}-[a-z][a-z0-9-]*`,
    `daily/${snapshot}`,
    String.raw`logs/${time}-[0-9a-f]{8}(?:\d\d)?-\d{10}(?:-\d{10}-${snapshot})?`,
    `confirmations/${snapshot}`,
    String.raw`restores/[0-9a-f]{16}-\d{6}-(?:plan|claim-${claimSuffix}|part-[0-9a-f]{8}-\d+|shard-\d+-\d{8}-[0-9a-f]{8}-[a-z]+)`,
    String.raw`leases/\d{12}`,
    String.raw`claims/\d{12}-${claimSuffix}`,
    String.raw`shards/\d+-of-\d+-(?:lease-\d{12}|claim-\d{12}-${claimSuffix})`,
  ].join("|")})$`,
);

/**
 * Lists Relight's objects. File managers, editors and programs that synchronise leave files of their own, such as
 * Thumbs.db, which are neither read nor deleted. Throws the store's errors.
 */
export async function listOwn(
  store: Pick<Store, "list">,
  prefix: string,
  after?: string,
  isKnown?: (name: string) => boolean,
): Promise<readonly StoredObject[]> {
  return (await store.list(prefix, after, isKnown)).filter(isOwn);
}

const isOwn = ({ name }: StoredObject): boolean => ownNames.test(name);

/** How many names each end of a short listing has. */
const endNames = 16;

export interface ListedEnds {
  readonly objects: readonly StoredObject[];
  /** Names with a time before this one may be left out. Undefined if nothing is left out. */
  readonly wholeFrom?: string | undefined;
}

/** Like `listOwn`, but of the names with a time it may give only the oldest and the newest few. */
export async function listOwnEnds(
  store: Pick<Store, "list" | "listEnds">,
  prefix: string,
  atLeast = 0,
): Promise<ListedEnds> {
  const count = Math.max(endNames, atLeast);
  if (store.listEnds === undefined) return { objects: await listOwn(store, prefix) };
  const listed = await store.listEnds(prefix, count);
  const dated = listed.filter(({ name }) => isDated(name, prefix));
  // An object that is deleted during the listing makes it a little shorter.
  return { objects: listed.filter(isOwn), wholeFrom: dated.length > count ? dated.at(-count)?.name : undefined };
}
