import { Cron } from "croner";
import { describeRules } from "../../maintenance/retention/describe-rules.ts";
import { shardText } from "../../repository/snapshots/shard.ts";
import { formatBytes, nameList, shortTextList } from "../../text/text.ts";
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
  const when = (schedule: Schedule, action?: string): string => {
    if (isNever(schedule)) return "disabled";
    const times = whenText(schedule, now);
    return action === undefined ? times : `${times}${"everyMs" in schedule ? " and" : ";"} ${action}`;
  };
  const exceptions = targets.exceptions.flatMap((one) => (targetText(one) ? `${one.match}: ${targetText(one)}` : []));
  const { perStream = [] } = retention.policy;
  const streamRulesNote = perStream.length > 0 ? ". Per-stream rules also apply" : "";
  return [
    ...(shard ? [{ what: "shard", text: `${shardText(shard)} (streams are split across ${shard.count} agents)` }] : []),
    { what: "targets", text: targetText(targets) + (exceptions.length ? `; ${shortTextList(exceptions, 10)}` : "") },
    { what: "backup", text: when(backup) },
    { what: "verify", text: when(verify.when, `reads ${Number((verify.share * 100).toFixed(4))}% of the data`) },
    ...(replicas
      ? [{ what: "replica verification", text: when(replicas.when, `reads up to ${formatBytes(replicas.bytes)}`) }]
      : []),
    { what: "drill", text: when(drill) },
    { what: "retention", text: when(retention.when, describeRules(retention.policy)) },
    ...perStream.map((rules) => ({ what: "retention", text: `${rules.match}: ${describeRules(rules)}` })),
    ...copies.map((copy) => ({
      what: `copy ${copy.name}`,
      text: when(copy.when, `${describeRules(copy.policy)}${streamRulesNote}`),
    })),
  ];
}

export const isNever = (schedule: Schedule): boolean => "everyMs" in schedule && !Number.isFinite(schedule.everyMs);

function targetText(target: { readonly loseAtMostMs: number | null; readonly backWithinMs: number | null }): string {
  const { loseAtMostMs, backWithinMs } = target;
  return [
    ...(loseAtMostMs === null ? [] : [`RPO ${durationWords(loseAtMostMs)}`]),
    ...(backWithinMs === null ? [] : [`RTO ${durationWords(backWithinMs)}`]),
  ].join(", ");
}

/** "runs every 5 minutes". The schedule must not be disabled. */
export function whenText(schedule: Schedule, now: Date): string {
  if ("everyMs" in schedule) return `runs every ${durationWords(schedule.everyMs).replace(/^1 (?=\w+$)/, "")}`;
  const { cron, timeZone = Intl.DateTimeFormat().resolvedOptions().timeZone } = schedule;
  // Swedish dates look like those of ISO 8601.
  const next = new Cron(cron, { timezone: timeZone })
    .nextRuns(2, now)
    .map((at) => at.toLocaleString("sv", { timeZone }));
  return `cron "${cron}", next runs at ${nameList(next)} (${timeZone})`;
}
