import type { KeepRules } from "../../repository/retention/policy.ts";
import { countText, nameList } from "../../text/text.ts";
import { durationWords } from "../../time/duration.ts";

/** "keeps all backups for 2 days and one per day for 30 days". Pure. */
export function describeRules(rules: KeepRules | undefined): string {
  if (rules === undefined) return "keeps everything";
  const { withinMs, last, hourly: hour, daily: day, weekly: week, monthly: month, yearly: year, momentsMs } = rules;
  return `keeps ${nameList([
    ...(withinMs === undefined ? [] : [`all backups for ${durationWords(withinMs)}`]),
    ...(last === undefined ? [] : [`the last ${countText(last, "backup")}`]),
    ...Object.entries({ hour, day, week, month, year }).flatMap(([period, count]) =>
      count === undefined ? [] : `one per ${period} for ${countText(count, period)}`,
    ),
    ...(momentsMs === undefined ? [] : [`the follower's log for ${durationWords(momentsMs)}`]),
  ])}`;
}
