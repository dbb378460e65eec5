import type { Alarm } from "../../../maintenance/overview/alarm.ts";
import type { RepositoryFacts } from "../../../maintenance/overview/facts.ts";
import { streamsWithoutBackup } from "../../../maintenance/overview/new-streams.ts";
import type { RepositoryOverview } from "../../../maintenance/overview/overview.ts";
import { shardOf, shardText } from "../../../repository/snapshots/shard.ts";
import type { ShardRow } from "../api.ts";

/** A row for each shard of agents. Pure. */
export function shardRows(
  facts: RepositoryFacts,
  overview: RepositoryOverview,
  alarms: readonly Pick<Alarm, "id">[],
): readonly ShardRow[] {
  const { shards = [] } = facts;
  if (shards.length === 0) return [];
  const present = overview.streams.filter(({ isPresent }) => isPresent);
  const stored = Map.groupBy(present, (one) => shardOf(one, shards.length));
  const waiting = Map.groupBy(streamsWithoutBackup(facts), (one) => shardOf(one, shards.length));
  return shards.map((one): ShardRow => {
    const { index, isRunning, seenAt, report } = one;
    const shard = shardText(one);
    const own = stored.get(index) ?? [];
    const stateWithoutAlarm = isRunning ? "safe" : "late";
    return {
      shard,
      isRunning,
      seenAt,
      host: report?.host ?? null,
      state: alarms.some(({ id }) => id === `no-shard ${shard}`) ? "wrong" : stateWithoutAlarm,
      streams: own.length + (waiting.get(index)?.length ?? 0),
      safeUntil: own.map(({ safeUntil }) => safeUntil).sort()[0] ?? null,
    };
  });
}
