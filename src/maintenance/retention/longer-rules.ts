import type { StreamDecision } from "../../repository/retention/plan-retention.ts";
import { type ForgetPolicy, type KeepRules, StreamPolicies } from "../../repository/retention/policy.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { ConfiguredPolicy } from "./recorded-policy.ts";

/** Streams whose configured rules can keep backups that a request does not. */
export interface LongerRules {
  /** With `momentsMs` only if that is longer too. */
  readonly rules: KeepRules;
  /** As "ACCOUNT/STREAM". */
  readonly streams: readonly string[];
}

/** Compares a request with `configured`, for the streams with backups that the request applies to. Pure. */
export function findLongerRules(
  requested: ForgetPolicy,
  configured: ConfiguredPolicy,
  streams: readonly StreamDecision[],
): readonly LongerRules[] {
  const requestedPolicies = new StreamPolicies(requested);
  const configuredPolicies = new StreamPolicies(configured);
  const requestedMomentsMs = requestedPolicies.momentsMsIn(requested);
  const longerMomentsMs = (rules: KeepRules): number | undefined => {
    const momentsMs = configuredPolicies.momentsMsIn(rules);
    return momentsMs > requestedMomentsMs ? momentsMs : undefined;
  };
  const isLonger = (rules: KeepRules): boolean => {
    const isEmpty = keepsAtLeast({}, rules);
    return !isEmpty && (!keepsAtLeast(requested, rules) || longerMomentsMs(rules) !== undefined);
  };
  const pairs = streams
    .filter((stream) => stream.kept.count + stream.removed.count > 0 && requestedPolicies.appliesTo(stream))
    .flatMap((stream) => configuredPolicies.rulesOf(stream).map((rules) => ({ rules, key: keyOf(stream) })));
  return [...Map.groupBy(pairs, ({ rules }) => rules)]
    .filter(([rules]) => isLonger(rules))
    .map(([rules, matches]) => ({
      rules: { ...rules, momentsMs: longerMomentsMs(rules) },
      streams: matches.map(({ key }) => key),
    }));
}

/** Compares rule by rule, so it can answer false for rules that select the same snapshots today. */
const keepsAtLeast = (rules: KeepRules, other: KeepRules): boolean =>
  (["last", "hourly", "daily", "weekly", "monthly", "yearly", "withinMs"] as const).every(
    (rule) => (rules[rule] ?? 0) >= (other[rule] ?? 0),
  );
