import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { limitsFor } from "./account-limits.ts";
import type { RestoreOptions, RestoreTarget } from "./restore-plan.ts";
import { uncompressedBytes } from "./store-compression.ts";

/** A stream that a run restores. */
export interface Claim {
  /** With the name, the storage and the replicas that it gets. */
  readonly config: StreamConfig;
  readonly bytes: number;
}

export interface SharedQuota<Item> {
  /** With `tight`, if there are such streams. */
  readonly target: RestoreTarget;
  /** The order in which all of them fit, if any does. It is the given one if no stream is tight. */
  readonly ordered: readonly Item[];
}

/** An archive also has the configuration, the consumers and an index. */
const archiveBytes = (bytes: number): number => Math.ceil(bytes * 1.02) + 32 * 1024;
const reserveOf = ({ max_bytes = -1 }: StreamConfig): number => Math.max(0, max_bytes);

/** What a backup claims with these options. Pure. */
export function quotaClaim(backup: Claim, { config = backup.config, as, replicas, storage }: RestoreOptions): Claim {
  const changed = { name: as ?? config.name, ...(replicas && { num_replicas: replicas }), ...(storage && { storage }) };
  return { config: { ...config, ...changed }, bytes: backup.bytes };
}

/**
 * Finds the streams whose archives do not fit beside all that `max_bytes` will have reserved. A server counts an archive
 * against the unreserved part of the quota, so an account that has given out all of it has no room for any. Pure.
 */
export function shareQuota<Item>(
  target: RestoreTarget,
  items: readonly Item[],
  claimOf: (item: Item) => Claim | undefined,
): SharedQuota<Item> {
  const claims = new Map(items.map((item) => [item, claimOf(item)]));
  const configs = new Map(target.streams.map(({ config }) => [config.name, config]));
  for (const claim of claims.values()) if (claim) configs.set(claim.config.name, claim.config);
  const reserved = new Map<string, number>();
  for (const config of configs.values()) {
    const { pool, copies } = poolOf(target, config);
    reserved.set(pool, (reserved.get(pool) ?? 0) + reserveOf(config) * copies);
  }
  const isTight = ({ config, bytes }: Claim): boolean => {
    const { pool, copies, limit } = poolOf(target, config);
    const ofAccount = (limit - (reserved.get(pool) ?? 0)) / copies;
    const ofServers = config.storage === "memory" ? undefined : target.unreservedBytes;
    const isCounted = versionRules(target.version).reservesArchive || reserveOf(config) === 0;
    return isCounted && archiveBytes(bytes) > Math.min(ofAccount, ofServers ?? ofAccount);
  };
  const tight = new Set([...claims.values()].flatMap((one) => (one && isTight(one) ? one.config.name : [])));
  if (tight.size === 0) return { target, ordered: items };
  // A stream that needs more than its own reservation borrows from those that come after it.
  const borrowed = (item: Item): number => {
    const claim = claims.get(item);
    if (!claim || !tight.has(claim.config.name)) return Number.MIN_SAFE_INTEGER;
    const copies = limitsFor(target.account, claim.config).max_bytes_required ? 2 : 1;
    return copies * archiveBytes(claim.bytes) - reserveOf(claim.config);
  };
  return { target: { ...target, tight }, ordered: items.toSorted((a, b) => borrowed(b) - borrowed(a)) };
}

/** The same target, on which a stream gets its `max_bytes` only after its messages. Pure. */
export function asTight(target: RestoreTarget, config: StreamConfig): RestoreTarget {
  if (reserveOf(config) === 0 || !versionRules(target.version).reservesArchive) return target;
  return { ...target, tight: new Set([...(target.tight ?? []), config.name]) };
}

/**
 * What a stream adds to its priority. A server restores only into room that no `max_bytes` has reserved, and no request
 * tells how much that is. So streams that reserve some come after those that do not. Pure.
 */
export const reservationPriority = (config: StreamConfig): number => (reserveOf(config) > 0 ? -0.5 : 0);

/** The limit that a stream counts against. Without tiers, each of its replicas does. */
function poolOf({ account }: RestoreTarget, config: StreamConfig): { pool: string; copies: number; limit: number } {
  const replicas = config.num_replicas || 1;
  const hasTier = account.tiers?.[`R${replicas}`] !== undefined;
  const kind = config.storage === "memory" ? "max_memory" : "max_storage";
  const limit = limitsFor(account, config)[kind];
  return {
    pool: hasTier ? `${kind} ${replicas}` : kind,
    copies: hasTier ? 1 : replicas,
    limit: limit < 0 ? Number.POSITIVE_INFINITY : limit,
  };
}

/**
 * The `max_bytes` with which a tight stream leaves room for its v1 archive, until its messages are there. Undefined if
 * it must keep its own. Pure.
 */
export function maxBytesMeanwhile(
  config: StreamConfig,
  facts: ArchiveFacts,
  target: RestoreTarget,
): number | undefined {
  if (!target.tight?.has(config.name) || reserveOf(config) === 0 || config.sealed === true) return undefined;
  if (!limitsFor(target.account, config).max_bytes_required) return -1;
  const archive = archiveBytes(uncompressedBytes(facts));
  return reserveOf(config) >= 2 * archive ? reserveOf(config) - archive : undefined;
}
