import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { strictestLossMs } from "../../repository/reports/targets.ts";
import { type LateShard, lateShardText } from "../../repository/runs/late-shards.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { shardOf, shardText } from "../../repository/snapshots/shard.ts";
import { ageOf } from "../../repository/snapshots/times.ts";
import { timeText } from "../../text/text.ts";
import { type Alarm, causedBy, describeOverdueWork, type Failure, overdueSince } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";
import { type LateStream, lateSince, lateText, untriedStreams } from "./late-streams.ts";
import type { RepositoryOverview } from "./overview.ts";
import type { ShardState } from "./shard-facts.ts";
import { wholeSite } from "./site-facts.ts";
import type { CauseOf } from "./stalled-streams.ts";

export interface SharedAlarms {
  readonly alarms: readonly Alarm[];
  /** The late streams that these alarms stand for, by "ACCOUNT/STREAM". They need no alarms of their own. */
  readonly streams: ReadonlyMap<string, Alarm>;
}

type Shared = readonly [alarm: Alarm, streams: readonly LateStream[]];

const maxWitnesses = 20;
const general = { account: null, stream: null, until: null } as const;

/** One alarm for a shard or a whole site that is not backed up, in place of one for each account and stream. Pure. */
export function sharedAlarms(
  facts: RepositoryFacts,
  overview: RepositoryOverview,
  followed: CauseOf = () => undefined,
): SharedAlarms {
  const { shards = [], newest, failures } = facts;
  if (shards.length === 0 && !newest.targets?.content.allAccounts) {
    return {
      alarms: (facts.withoutAgent?.shards ?? []).filter(({ isOverdue }) => isOverdue).map(ofCommand),
      streams: new Map(),
    };
  }
  const failed = facts.unexpected.findLast(({ account }) => account === wholeSite);
  const isAfter = ({ since }: LateStream): boolean => failed !== undefined && failed.at >= since;
  const hint = "Check the servers and the system account credentials with: relight agent --check";
  const { site = [], shard = [] } = Object.groupBy(untriedStreams(facts, overview), (one) =>
    shards.length === 0 || isAfter(one) ? "site" : "shard",
  );
  const failure =
    failures?.repository ??
    failures?.backup ??
    (failed && site.some(isAfter) ? { text: failed.text, hint } : undefined);
  const shared = [...ofShards(facts, shard, overview.at, followed)];
  // The first backup of a large stream takes long on a good day, too.
  const late = site.filter(({ isNew }) => !isNew || failure !== undefined);
  if (late.length > 0) {
    const words = describeOverdueWork(
      `the agent has not backed up ${lateText(late)}`,
      failure ?? late.map(followed).find(Boolean),
      failures,
    );
    shared.push([
      { id: `no-backup ${wholeSite}`, kind: "no-backup", since: lateSince(late), ...general, ...words },
      late,
    ]);
  }
  return {
    alarms: shared.map(([alarm, late]) => ({ ...alarm, witnesses: late.slice(0, maxWitnesses).map(keyOf) })),
    streams: new Map(shared.flatMap(([alarm, streams]) => streams.map((one) => [keyOf(one), alarm]))),
  };
}

const ofCommand = (late: LateShard): Alarm => ({
  id: `no-shard ${shardText(late.shard)}`,
  kind: "no-shard",
  subject: shardText(late.shard),
  ...general,
  text: lateShardText(late),
  hint: `Check the logs of the shard's last run, then rerun the backup with ${Flag.shard} ${shardText(late.shard)}.`,
});

function ofShards(
  facts: RepositoryFacts,
  streams: readonly LateStream[],
  now: string,
  followed: CauseOf,
): readonly Shared[] {
  const { shards = [], newest, failures } = facts;
  const told = new Set(newest.alarms?.content.lasting.map(({ id }) => id));
  const byShard = Map.groupBy(streams, (one) => shardOf(one, shards.length));
  const limitMs = newest.targets ? strictestLossMs(newest.targets.content) : 0;
  return shards.flatMap((shard): readonly Shared[] => {
    const id = `no-shard ${shardText(shard)}`;
    const who = `shard ${shardText(shard)}`;
    const isDown = !shard.isRunning || shard.report?.failures.backup !== undefined;
    const late = (byShard.get(shard.index) ?? []).filter(({ isNew }) => !isNew || isDown || told.has(id));
    const isMissed = !shard.isRunning && (told.has(id) || ageOf(shard.missedSince, Date.parse(now)) > limitMs);
    if (late.length === 0 && !isMissed) return [];
    const since = lateSince(late) ?? overdueSince(shard.missedSince, limitMs);
    const wrong = late.length > 0 ? `${who} has not backed up ${lateText(late)}` : `${who} is not running backups`;
    const cause = failures?.repository ?? (isDown ? undefined : late.map(followed).find(Boolean)) ?? causeOf(shard);
    return [[{ id, kind: "no-shard", subject: shardText(shard), since, ...general, ...causedBy(wrong, cause) }, late]];
  });
}

function causeOf(shard: ShardState): Failure {
  const { isRunning, seenAt, report } = shard;
  const start = shellCommand`relight agent --shard ${shardText(shard)}`;
  const agent = `the agent for shard ${shardText(shard)}${report ? ` on ${report.host}` : ""}`;
  if (seenAt === null)
    return {
      text: `shard ${shardText(shard)} has never been started`,
      hint: `Start the shard's pod, or run: ${start}`,
    };
  if (!isRunning) {
    const hint = `Check the shard's logs. Then restart its pod, or run: ${start}`;
    return { text: `${agent} was last seen at ${timeText(seenAt)}`, hint };
  }
  const hint = "Make sure the shard's agent is running, and check its logs.";
  return (
    report?.failures.backup ?? {
      text: `${agent} recently stopped or restarted, or its backup is taking too long`,
      hint,
    }
  );
}
