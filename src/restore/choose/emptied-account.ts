import { shardOf } from "../../repository/snapshots/shard.ts";
import { type ExpiredEntry, observedAt, wasMissing } from "../../repository/snapshots/snapshot.ts";
import { newestTime } from "../../time/newest-time.ts";

/**
 * Whether the last backups of an account have found none of its streams. Each shard looks only for its own, so the
 * verdict of one counts until another has seen a stream since. Pure.
 */
export function isAccountEmptied(entries: readonly ExpiredEntry[], shardCount = 1): boolean {
  const present = entries.filter((entry) => !wasMissing(entry));
  if (present.length === 0) return true;
  const lastSeenAt = newestTime(present.map(({ takenAt }) => takenAt));
  return [...Map.groupBy(entries, (entry) => shardOf(entry, shardCount)).values()].some(
    (ofShard) => ofShard.every(wasMissing) && ofShard.some((entry) => observedAt(entry) > lastSeenAt),
  );
}
