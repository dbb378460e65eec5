import { shardWord } from "../../repository/leases/shard-lease.ts";
import { presentStreams } from "../../repository/losses/loss-status.ts";
import { coverage } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { Shard } from "../../repository/snapshots/shard.ts";
import { timeText } from "../../text/text.ts";
import type { Failure } from "./alarm.ts";
import type { DrillAttempt, RepositoryFacts } from "./facts.ts";

type AttemptsKind = `drill-attempts${string}`;

/** Shards drill at the same time, so each has reports of its own. */
export const attemptsKind = (shard: Shard | undefined): AttemptsKind =>
  shard ? `drill-attempts-${shardWord(shard)}` : "drill-attempts";

const isAttemptsKind = (kind: string): kind is AttemptsKind => kind.startsWith("drill-attempts");

/** The covered streams whose last drill began and has no report, by "ACCOUNT/STREAM". Pure. */
export function unfinishedDrills({
  newest,
  drills,
  streams,
  restores,
}: RepositoryFacts): ReadonlyMap<string, DrillAttempt> {
  // `drills` omits excluded streams, so all of their attempts would look unfinished.
  const covered = newest.targets ? streams.filter(coverage(newest.targets.content)) : streams;
  const present = new Set(presentStreams({ streams: covered, restores }).map(keyOf));
  const attempts = Object.keys(newest)
    .flatMap((kind) => (isAttemptsKind(kind) ? (newest[kind]?.content.attempts ?? []) : []))
    .sort((a, b) => (a.at < b.at ? -1 : 1));
  const open = attempts.filter(({ stream, at }) => present.has(stream) && (drills.get(stream)?.lastAt ?? "") < at);
  return new Map(open.map((one) => [one.stream, one]));
}

/** What to record before a drill of these streams begins. Pure. */
export function nextAttempts(facts: RepositoryFacts, streams: readonly string[], at: string): readonly DrillAttempt[] {
  const open = new Map(unfinishedDrills(facts));
  for (const stream of streams) open.set(stream, { stream, at, count: (open.get(stream)?.count ?? 0) + 1 });
  return [...open.values()];
}

export const unfinishedFailure = ({ stream, at, failure }: DrillAttempt): Failure =>
  failure ?? {
    text: `the drill of ${stream} started at ${timeText(at)} and did not finish`,
    hint: "If the agent ran out of memory or disk space, raise its limits or set `drill.space`.",
  };
