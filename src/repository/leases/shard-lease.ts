import type { Shard } from "../snapshots/shard.ts";
import { changedStore } from "../store/guarded-store.ts";
import { putBrief, type Store } from "../store/store.ts";
import { claimPrefix, leasePrefix } from "./lease-objects.ts";

/** They lie apart from `leases/`, so that no agent has to list the leases of others. */
export const shardLeasePrefix = "shards/";

/** "2-of-4", in the names of objects. */
export const shardWord = ({ index, count }: Shard): string => `${index}-of-${count}`;

/** A store for a `Lease`, which puts the leases and claims of one shard under names of their own. */
export function shardLeaseStore(store: Store, shard: Shard): Store {
  const own = `${shardLeasePrefix}${shardWord(shard)}-`;
  const leases = `${own}lease-`;
  const claims = `${own}claim-`;
  const stored = (name: string): string => name.replace(leasePrefix, leases).replace(claimPrefix, claims);
  return changedStore(store, {
    list: async (prefix, after) =>
      (await store.list(stored(prefix), after && stored(after))).map((object) => ({
        ...object,
        name: object.name.replace(leases, leasePrefix).replace(claims, claimPrefix),
      })),
    get: (name) => store.get(stored(name)),
    put: (name, bytes) => store.put(stored(name), bytes),
    putBrief: (name, bytes) => putBrief(store, stored(name), bytes),
    delete: (name) => store.delete(stored(name)),
  });
}
