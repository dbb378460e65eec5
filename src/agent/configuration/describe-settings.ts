import { Cron } from "croner";
import type { ForgetPolicy } from "../../repository/retention/forget.ts";
import { shardText } from "../../repository/snapshots/shard.ts";
import { countText, formatBytes, nameList, shortTextList } from "../../text/text.ts";
import { durationWords } from "../../time/duration.ts";
import type { Schedule } from "../schedule.ts";
import type { AgentSettings } from "./settings.ts";

/** One part of the settings, in words. */
export interface Described {
  readonly what: string;
  readonly text: string;
}

/** Targets, schedules and retention as they were understood, so that a person sees a slip. Pure. */
export function describeSettings(settings: AgentSettings, now: Date): readonly Described[] {
  const { targets, backup, verify, replicas, drill, retention, copies, shard } = settings;
  const when = (schedule: Schedule, more = ""): string =>
    isNever(schedule) ? "never" : whenText(schedule, now) + more;
  const exceptions = targets.exceptions.flatMap((one) => (targetText(one) ? `${one.match}: ${targetText(one)}` : []));
  return [
    ...(shard ? [{ what: "shard", text: `${shardText(shard)}, one of ${shard.count} that share the streams` }] : []),
    { what: "targets", text: targetText(targets) + (exceptions.length ? `; ${shortTextList(exceptions, 10)}` : "") },
    { what: "backup", text: when(backup) },
    { what: "verify", text: when(verify.when, `; reads ${Number((verify.share * 100).toFixed(4))}% of the data`) },
    ...(replicas
      ? [{ what: "verify replicas", text: when(replicas.when, `; reads up to ${formatBytes(replicas.bytes)}`) }]
      : []),
    { what: "drill", text: when(drill) },
    { what: "retention", text: when(retention.when, `; ${keepText(retention.policy)}`) },
    ...copies.map((copy) => ({ what: `copy ${copy.name}`, text: when(copy.when, `; ${keepText(copy.policy)}`) })),
  ];
}

const isNever = (schedule: Schedule): boolean => "everyMs" in schedule && !Number.isFinite(schedule.everyMs);

function targetText(target: { readonly loseAtMostMs: number | null; readonly backWithinMs: number | null }): string {
  const { loseAtMostMs, backWithinMs } = target;
  return [
    ...(loseAtMostMs === null ? [] : [`lose at most ${durationWords(loseAtMostMs)}`]),
    ...(backWithinMs === null ? [] : [`back within ${durationWords(backWithinMs)}`]),
  ].join(", ");
}

function whenText(schedule: Schedule, now: Date): string {
  if ("everyMs" in schedule) return `every ${durationWords(schedule.everyMs).replace(/^1 (?=\w+$)/, "")}`;
  const { cron, timeZone = Intl.DateTimeFormat().resolvedOptions().timeZone } = schedule;
  // Swedish dates look like those of ISO 8601.
  const next = new Cron(cron, { timezone: timeZone })
    .nextRuns(2, now)
    .map((at) => at.toLocaleString("sv", { timeZone }));
  return `by "${cron}", next at ${nameList(next)} (${timeZone})`;
}

function keepText(policy: ForgetPolicy | undefined): string {
  if (policy === undefined) return "keeps everything";
  const { withinMs, last, hourly: hour, daily: day, weekly: week, monthly: month } = policy;
  return `keeps ${nameList([
    ...(withinMs === undefined ? [] : [`all backups for ${durationWords(withinMs)}`]),
    ...(last === undefined ? [] : [`the last ${countText(last, "backup")}`]),
    ...Object.entries({ hour, day, week, month }).flatMap(([period, count]) =>
      count === undefined ? [] : `one per ${period} for ${countText(count, period)}`,
    ),
  ])}`;
}
