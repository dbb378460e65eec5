import type { KeepRules } from "../../repository/retention/policy.ts";
import { countText, nameList } from "../../text/text.ts";
import { durationWords } from "../../time/duration.ts";

/** "7 days" for 168 hours, "10 years" for 3,650 days. */
function periodsText(count: number, period: string): string {
  if (period === "hour" && count > 24 && count % 24 === 0) return countText(count / 24, "day");
  if (period === "day" && count > 0 && count % 365 === 0) return countText(count / 365, "year");
  return countText(count, period);
}

/** "keeps all backups for 2 days and one per day for 30 days". Pure. */
export function describeRules(rules: KeepRules | undefined): string {
  if (rules === undefined) return "keeps everything";
  const { withinMs, last, hourly: hour, daily: day, weekly: week, monthly: month, yearly: year, momentsMs } = rules;
  return `keeps ${nameList([
    ...(withinMs === undefined ? [] : [`all backups for ${durationWords(withinMs)}`]),
    ...(last === undefined ? [] : [`the last ${countText(last, "backup")}`]),
    ...Object.entries({ hour, day, week, month, year }).flatMap(([period, count]) =>
      count === undefined ? [] : `one per ${period} for ${periodsText(count, period)}`,
    ),
    ...(momentsMs === undefined ? [] : [`point-in-time recovery data for ${durationWords(momentsMs)}`]),
  ])}`;
}
