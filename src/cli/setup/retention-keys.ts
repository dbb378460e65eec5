import { defaultRules } from "../../agent/configuration/retention.ts";
import { RelightError } from "../../errors.ts";
import { dayMs, hourMs, parseWrittenDuration } from "../../time/duration.ts";

export type RetentionKeys = Readonly<Record<"keep_within" | "keep_hourly" | "keep_daily", string | number>>;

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
