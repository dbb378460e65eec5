import { spanText } from "../../duration.ts";
import { keyOf } from "../../repository/latest-entries.ts";
import { shardOf, shardText } from "../../repository/shard.ts";
import { strictestLossMs, targetFinder } from "../../repository/targets.ts";
import { ageOf } from "../../repository/times.ts";
import { shellCommand } from "../../shell-command.ts";
import { countText, shortNameList, timeText } from "../../text.ts";
import { type Alarm, causedBy, type Failure, overdueSince } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";
import { streamsWithoutBackup } from "./new-streams.ts";
import type { RepositoryOverview } from "./overview.ts";
import type { ShardState } from "./shard-facts.ts";

export interface ShardAlarms {
  readonly alarms: readonly Alarm[];
  /** The late streams that these alarms stand for, as "ACCOUNT/STREAM". They need no alarms of their own. */
  readonly streams: ReadonlySet<string>;
}

interface LateStream {
  readonly account: string;
  readonly stream: string;
  /** Its last backup, or when it was first seen. */
  readonly since: string;
  readonly limitMs: number;
  readonly isNew: boolean;
}

/** One alarm for each shard that is missed for long, or whose streams are late without a fault of their own. Pure. */
export function shardAlarms(facts: RepositoryFacts, overview: RepositoryOverview): ShardAlarms {
  const { shards = [], newest, failures } = facts;
  const targets = newest.targets?.content;
  if (targets === undefined || shards.length === 0) return { alarms: [], streams: new Set() };
  const now = Date.parse(overview.at);
  const told = new Set(newest.alarms?.content.lasting.map(({ id }) => id));
  const failedAt = new Map(facts.unexpected.filter(({ code }) => code === "failed").map((one) => [keyOf(one), one.at]));
  const hasOwnFault = ({ account, stream, since }: LateStream): boolean =>
    told.has(`stream-not-backed-up ${keyOf({ account, stream })}`) ||
    [stream, "*"].some((name) => (failedAt.get(keyOf({ account, stream: name })) ?? "") >= since);
  const targetOf = targetFinder(targets);
  const all: readonly LateStream[] = [
    ...overview.streams
      .filter(({ vanishedAt }) => vanishedAt === null)
      .map((one) => ({ ...one, since: one.safeUntil, limitMs: one.target.loseAtMostMs, isNew: false })),
    ...streamsWithoutBackup(facts).map((one) => ({ ...one, limitMs: targetOf(one).loseAtMostMs, isNew: true })),
  ];
  const late = Map.groupBy(
    all.filter((one) => now - Date.parse(one.since) > one.limitMs && !hasOwnFault(one)),
    (one) => shardOf(one, shards.length),
  );
  const streams = new Set<string>();
  const limitMs = strictestLossMs(targets);
  const alarms = shards.flatMap((shard): readonly Alarm[] => {
    const id = `no-shard ${shardText(shard)}`;
    const isDown = !shard.isRunning || shard.report?.failures.backup !== undefined;
    // The first backup of a large stream takes long in a shard that is well.
    const own = (late.get(shard.index) ?? []).filter(({ isNew }) => !isNew || isDown || told.has(id));
    const isMissed = !shard.isRunning && (told.has(id) || ageOf(shard.missedSince, now) > limitMs);
    if (own.length === 0 && !isMissed) return [];
    for (const one of own) streams.add(keyOf(one));
    const [since = overdueSince(shard.missedSince, limitMs)] = own
      .map((one) => overdueSince(one.since, one.limitMs))
      .sort();
    const about = { id, kind: "no-shard", account: null, stream: null, since, until: null } as const;
    return [{ ...about, ...causedBy(whatIsWrong(shard, own), failures?.repository ?? causeOf(shard)) }];
  });
  return { alarms, streams };
}

function whatIsWrong(shard: ShardState, late: readonly LateStream[]): string {
  if (late.length === 0) return `shard ${shardText(shard)} makes no backups`;
  const limitMs = late.reduce((least, one) => Math.min(least, one.limitMs), Number.POSITIVE_INFINITY);
  const streams = `${countText(late.length, "stream")} (${shortNameList(late.map(keyOf))})`;
  return `shard ${shardText(shard)} has not backed up ${streams} within the allowed ${spanText(limitMs)}`;
}

function causeOf(shard: ShardState): Failure {
  const { isRunning, seenAt, report } = shard;
  const start = shellCommand`relight agent --shard ${shardText(shard)}`;
  const agent = `the agent of shard ${shardText(shard)}${report ? ` on ${report.host}` : ""}`;
  if (seenAt === null)
    return { text: `no agent has ever run shard ${shardText(shard)}`, hint: `Start its pod, or run: ${start}` };
  if (!isRunning) {
    const hint = `Read its log. Then start its pod again, or run: ${start}`;
    return { text: `${agent} was last seen at ${timeText(seenAt)}`, hint };
  }
  const hint = "Check that it is running, and read its log.";
  return (
    report?.failures.backup ?? { text: `${agent} has just stopped or started, or its backup takes too long`, hint }
  );
}
