import type { ConfiguredPolicy } from "../../maintenance/retention/recorded-policy.ts";
import type { KeepRules } from "../../repository/retention/policy.ts";
import { dayMs } from "../../time/duration.ts";
import type { keepKeys } from "./keys.ts";
import type { Values } from "./kinds.ts";

type KeepValues = Values<typeof keepKeys>;

/** The keys of the configuration that decide what is kept. */
export interface RetentionValues {
  readonly retention: KeepValues;
  readonly targets: ReadonlyMap<string, { readonly retention: KeepValues | undefined }> | undefined;
}

/** The default policy keeps at least one backup of each day. */
export const defaultRules = { withinMs: 2 * dayMs, hourly: 168, daily: 3650 } as const satisfies KeepRules;

export const retentionIsOffText =
  "retention is disabled, but `targets` has per-stream retention rules; to keep all other backups, set `retention: { keep_within: 100y }`";

/** The policy of the agent's own repository. Pure. */
export function repositoryPolicy({ retention, targets }: RetentionValues): ConfiguredPolicy {
  return withStreamRules(withMoments(parseKeepRules(retention) ?? defaultRules, retention), targets);
}

/** A copy's own rules replace only the global ones. Undefined: the copy keeps everything. Pure. */
export function copyPolicy(
  { retention, targets }: RetentionValues,
  copy: KeepValues,
  { isRetentionOn }: { readonly isRetentionOn: boolean },
): ConfiguredPolicy | undefined {
  const inherited = isRetentionOn ? repositoryPolicy({ retention, targets: undefined }) : undefined;
  const rules = parseKeepRules(copy) ?? inherited;
  return rules && withStreamRules(withMoments(rules, copy), targets);
}

/** A stream that sets only `keep_point_in_time` has the global rules for its backups. */
function withStreamRules(globalRules: KeepRules, targets: RetentionValues["targets"]): ConfiguredPolicy {
  const perStream = [...(targets ?? [])].flatMap(([match, { retention }]) => {
    if (retention === undefined || isEmpty(retention)) return [];
    return { ...withMoments(parseKeepRules(retention) ?? globalRules, retention), match };
  });
  return perStream.length > 0 ? { ...globalRules, perStream } : globalRules;
}

/** Undefined if no key selects backups. */
export function parseKeepRules(values: KeepValues): KeepRules | undefined {
  const rules = {
    withinMs: values.keep_within,
    last: values.keep_last,
    hourly: values.keep_hourly,
    daily: values.keep_daily,
    weekly: values.keep_weekly,
    monthly: values.keep_monthly,
    yearly: values.keep_yearly,
  };
  return isEmpty(rules) ? undefined : rules;
}

const isEmpty = (values: object): boolean => Object.values(values).every((value) => value === undefined);

const withMoments = (rules: KeepRules, values: KeepValues): KeepRules =>
  values.keep_point_in_time === undefined ? rules : { ...rules, momentsMs: values.keep_point_in_time };
