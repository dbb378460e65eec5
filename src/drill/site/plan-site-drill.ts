import { Flag } from "../../hints/flag.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isInShard, type Shard } from "../../repository/snapshots/shard.ts";
import { configuredOrigins } from "../../restore/plan/copying-rules.ts";
import type { SiteBackup } from "../../restore/site/select-site.ts";
import { OriginFinder } from "../../restore/target/find-origins.ts";
import { checkDrillSpace, type DrillRoom } from "../restore/drill-space.ts";
import { buildDrillPlan, bytesOf, type DrillPlan } from "../restore/plan-drill.ts";
import { isInMemory, type PlannedStream, plannedStream } from "../restore/planned-stream.ts";
import { spaceNeeded } from "../restore/space-needed.ts";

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
    const stream = await plannedStream(repository, state);
    streams.push(stream);
    const keys = configuredOrigins(stream.record.config).flatMap((source) => finder.find(state.entry, source));
    for (const origin of keys.flatMap((key) => all.get(key) ?? [])) wanted.add(origin);
  }
  return streams;
}

/** The restore of a site sends two large streams at once, or several small ones. */
const concurrency = { large: 2, small: 9, smallBytes: 8 * 1024 * 1024 };

/**
 * Streams in memory stay until the whole site is compared, and each replica needs its own room. Throws FILE_SYSTEM if
 * the site does not fit. Pure.
 */
export function planSiteDrill(
  streams: readonly PlannedStream[],
  replicasOf: (record: PlannedStream["record"]) => number,
  version: ServerVersion,
  room: DrillRoom,
): DrillPlan {
  const replicas = streams.flatMap((one) => Array.from({ length: replicasOf(one.record) }, () => one));
  const few = spaceNeeded(replicas, version, concurrency.large);
  const many = spaceNeeded(replicas, version, concurrency.small);
  const plan = {
    ...buildDrillPlan(streams, version),
    bytes: Math.min(many, few + (concurrency.small - concurrency.large) * concurrency.smallBytes),
    memoryBytes: bytesOf(replicas.filter(isInMemory)),
  };
  const advice =
    `A site drill restores all streams in full at the same time. Omit ${Flag.allAccounts} to test streams in ` +
    "batches and large streams partially.";
  checkDrillSpace(plan, room, advice);
  return plan;
}
