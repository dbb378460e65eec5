import { targetFinder } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { shardOf } from "../../repository/snapshots/shard.ts";
import { countText, shortNameList } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import { overdueSince } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";
import { streamsWithoutBackup } from "./new-streams.ts";
import { atRiskSince, type RepositoryOverview } from "./overview.ts";

export interface LateStream {
  readonly account: string;
  readonly stream: string;
  /** Its last backup, its restore after a deletion, or when it was first seen. */
  readonly since: string;
  readonly limitMs: number;
  /** It has never been backed up. */
  readonly isNew: boolean;
}

/** The streams that are late although no backup of them or of their account has failed: nobody has tried. Pure. */
export function untriedStreams(facts: RepositoryFacts, overview: RepositoryOverview): readonly LateStream[] {
  const { targets, alarms } = facts.newest;
  if (targets === undefined) return [];
  const told = new Set(alarms?.content.lasting.map(({ id }) => id));
  const failedAt = new Map(facts.unexpected.filter(({ code }) => code === "failed").map((one) => [keyOf(one), one.at]));
  const { shards = [] } = facts;
  const isShardDown = (one: Pick<LateStream, "account" | "stream">): boolean =>
    shards.length > 0 && !shards[shardOf(one, shards.length)]?.isRunning;
  const hasOwnFault = ({ account, stream, since }: LateStream): boolean =>
    told.has(`stream-not-backed-up ${keyOf({ account, stream })}`) ||
    told.has(`no-access ${account}`) ||
    // Where a shard is down, the failure of the account may be that of another shard.
    (isShardDown({ account, stream }) ? [stream] : [stream, "*"]).some(
      (name) => (failedAt.get(keyOf({ account, stream: name })) ?? "") >= since,
    );
  const targetOf = targetFinder(targets.content);
  const now = Date.parse(overview.at);
  const all: readonly LateStream[] = [
    ...overview.streams
      .filter(({ isPresent, lossMs, target }) => isPresent && lossMs > target.loseAtMostMs)
      .map((one) => ({ ...one, since: atRiskSince(one, now), limitMs: one.target.loseAtMostMs, isNew: false })),
    ...streamsWithoutBackup(facts).map((one) => ({ ...one, limitMs: targetOf(one).loseAtMostMs, isNew: true })),
  ];
  return all.filter((one) => now - Date.parse(one.since) > one.limitMs && !hasOwnFault(one));
}

/** When the first of them became late. */
export const lateSince = (late: readonly LateStream[]): string | undefined =>
  late.map(({ since, limitMs }) => overdueSince(since, limitMs)).sort()[0];

/** "2 streams (APP/A and APP/B) within the RPO of 15 min" */
export function lateText(late: readonly LateStream[]): string {
  const limitMs = late.reduce((least, one) => Math.min(least, one.limitMs), Number.POSITIVE_INFINITY);
  return `${countText(late.length, "stream")} (${shortNameList(late.map(keyOf))}) within the RPO of ${spanText(limitMs)}`;
}
