import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isInShard, type Shard } from "../../repository/snapshots/shard.ts";
import { originsOf } from "../../restore/plan/copying-rules.ts";
import { OriginFinder } from "../../restore/site/find-origins.ts";
import type { SiteBackup } from "../../restore/site/select-site.ts";
import { bytesOf, type DrillPlan, type PlannedStream, planOf } from "../restore/plan-drill.ts";

/**
 * The streams that a drill restores: those of its shard, and the origins that they copy from. Throws what reading the
 * repository throws.
 */
export async function streamsToDrill(
  repository: Repository,
  { states, others = [], record, accounts }: SiteBackup,
  shard: Shard | undefined,
): Promise<readonly PlannedStream[]> {
  const all = new Map([...states, ...others].map((state) => [keyOf(state.entry), state]));
  const finder = new OriginFinder(
    record?.accounts ?? accounts,
    [...all.values()].map(({ entry }) => entry),
  );
  const wanted = new Set(states.filter(({ entry }) => isInShard(entry, shard)));
  const streams: PlannedStream[] = [];
  for (const state of wanted) {
    const stream = { state, record: await repository.readRecord(state.entry.record) };
    streams.push(stream);
    const keys = originsOf(stream.record.config).flatMap((source) => finder.find(state.entry, source));
    for (const origin of keys.flatMap((key) => all.get(key) ?? [])) wanted.add(origin);
  }
  return streams;
}

/** Streams in memory stay until the whole site is compared, and each replica needs its own room. Pure. */
export function planSiteDrill(
  streams: readonly PlannedStream[],
  replicasOf: (record: PlannedStream["record"]) => number,
): DrillPlan {
  const replicas = streams.flatMap((one) => Array.from({ length: replicasOf(one.record) }, () => one));
  return {
    ...planOf(streams),
    bytes: planOf(replicas).bytes,
    memoryBytes: bytesOf(replicas.filter(({ record }) => record.config.storage === "memory")),
  };
}
