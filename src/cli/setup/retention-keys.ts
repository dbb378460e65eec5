import { defaultRules } from "../../agent/configuration/retention.ts";
import { RelightError } from "../../errors.ts";
import type { KeepRules } from "../../repository/retention/policy.ts";
import { dayMs, hourMs, parseWrittenDuration } from "../../time/duration.ts";

export type RetentionKeys = Readonly<Record<string, string | number>>;

/** The keys that give exactly these rules. Pure. */
export function keysOfRules(rules: KeepRules): RetentionKeys {
  const keys = {
    keep_within: durationText(rules.withinMs),
    keep_last: rules.last,
    keep_hourly: rules.hourly,
    keep_daily: rules.daily,
    keep_weekly: rules.weekly,
    keep_monthly: rules.monthly,
    keep_yearly: rules.yearly,
    keep_point_in_time: durationText(rules.momentsMs),
  };
  return Object.fromEntries(
    Object.entries(keys).flatMap(([key, value]) => (value === undefined ? [] : [[key, value]])),
  );
}

function durationText(ms: number | undefined): string | undefined {
  if (ms === undefined) return undefined;
  const units = Object.entries({ d: dayMs, h: hourMs, min: 60_000 });
  const [unit, unitMs] = units.find(([, size]) => ms % size === 0) ?? ["s", 1_000];
  return `${ms / unitMs}${unit}`;
}

/** The default rules, shortened or extended to a duration in whole days. Throws USAGE. Pure. */
export function retentionKeys(duration: string): RetentionKeys {
  const durationMs = parseWrittenDuration(duration);
  // This also refuses "6m", which means minutes.
  if (durationMs === undefined || durationMs < dayMs) {
    throw new RelightError("USAGE", `retention: expected a duration of at least one day, got "${duration}"`, {
      hint: "Specify a duration such as 30d, 6mo or 7y.",
    });
  }
  const days = Math.ceil(durationMs / dayMs);
  return {
    keep_within: `${Math.min(defaultRules.withinMs / hourMs, days * 24)}h`,
    keep_hourly: Math.min(defaultRules.hourly, days * 24),
    keep_daily: days,
  };
}
