import { RelightError } from "../../errors.ts";
import { isMqttStream, MqttStream } from "../../jetstream/mqtt-streams.ts";
import { checkOptions, optionType } from "../../system/check-options.ts";
import { defaultMomentsMs } from "../log/expire-log.ts";
import { lastFitFinder, streamMatcher } from "../reports/targets.ts";
import type { StreamName } from "../snapshots/kept-backups.ts";

/** A backup is removed unless at least one rule keeps it. */
export interface KeepRules {
  readonly last?: number | undefined;
  /** Keep the last snapshot of this many hours, days, weeks, months and years. Times are UTC, and weeks start on Monday. */
  readonly hourly?: number | undefined;
  readonly daily?: number | undefined;
  readonly weekly?: number | undefined;
  readonly monthly?: number | undefined;
  readonly yearly?: number | undefined;
  /** Keep all snapshots up to this age, in milliseconds. */
  readonly withinMs?: number | undefined;
  /** Keep every followed point in time up to this age, and the snapshots that those need. Default: two days. */
  readonly momentsMs?: number | undefined;
}

export const ruleNames = ["last", "hourly", "daily", "weekly", "monthly", "yearly", "withinMs", "momentsMs"] as const;

/** The rules for the streams that match a pattern: "ORDERS", "LOGS_*" or "APP/ORDERS". */
export interface StreamRules extends KeepRules {
  readonly match: string;
}

/** Of the rules with the same `source`, the last one that matches counts. */
export interface MinimumRules extends StreamRules {
  readonly source?: string | undefined;
}

/** A retention policy. It needs either a rule or `only`. */
export interface ForgetPolicy extends KeepRules {
  /** Ids of snapshots to forget. All others are kept. */
  readonly only?: readonly string[] | undefined;
  /** Names or patterns. Only these streams lose backups. */
  readonly streams?: readonly string[] | undefined;
  /** These replace the policy's own rules for their streams. Of several that match, the last one counts. */
  readonly perStream?: readonly StreamRules[] | undefined;
  /** Like `perStream`, but the streams keep what these rules keep in addition. */
  readonly atLeast?: readonly MinimumRules[] | undefined;
}

/** Whether the policy treats streams differently. Any other policy keeps or deletes whole snapshots. */
export const isPerStream = ({ streams, perStream, atLeast }: ForgetPolicy): boolean =>
  Array.isArray(streams) || Boolean(perStream?.length) || Boolean(atLeast?.length);

const hasRule = ({ last, hourly, daily, weekly, monthly, yearly, withinMs }: KeepRules): boolean =>
  [last, hourly, daily, weekly, monthly, yearly].some(Boolean) || typeof withinMs === "number";

/** Why a policy cannot be meant: it would keep nothing, or it both names snapshots and has rules. Pure. */
export function policyFault(policy: ForgetPolicy): "no rule" | "both" | undefined {
  const streamRules = [...(policy.perStream ?? []), ...(policy.atLeast ?? [])];
  if (policy.only) return hasRule(policy) || streamRules.length > 0 ? "both" : undefined;
  return [policy, ...streamRules].every(hasRule) ? undefined : "no rule";
}

/** Throws USAGE. */
export function checkPolicy(policy: ForgetPolicy): void {
  const { count, milliseconds, strings } = optionType;
  const counts = { last: count, hourly: count, daily: count, weekly: count, monthly: count, yearly: count };
  const rules = { ...counts, withinMs: milliseconds, momentsMs: milliseconds };
  const list = {
    description: 'an array of rules, each with a "match" property',
    fits: (value: unknown) => Array.isArray(value) && value.every((item) => typeof item?.match === "string"),
  };
  checkOptions("the retention policy", policy, {
    ...rules,
    only: strings,
    streams: strings,
    perStream: list,
    atLeast: list,
  });
  const ofStream = { ...rules, match: optionType.any };
  for (const streamRules of policy.perStream ?? []) checkOptions("a per-stream retention rule", streamRules, ofStream);
  for (const streamRules of policy.atLeast ?? [])
    checkOptions("a per-stream retention rule", streamRules, { ...ofStream, source: optionType.any });
  const fault = policyFault(policy);
  if (fault === undefined) return;
  const message =
    fault === "both"
      ? 'the retention policy cannot combine "only" with other rules'
      : "the retention policy has no rules and would keep no snapshots";
  throw new RelightError("USAGE", message, {
    hint: "Pass rules such as { last: 10, daily: 14 }, or specify snapshots with { only: [id] }.",
  });
}

/** An account's MQTT streams restore only as a set, so a pattern that matches one of them applies to all. */
const groupOf = ({ account, stream }: StreamName): readonly StreamName[] =>
  (isMqttStream(stream) ? Object.values(MqttStream) : [stream]).map((name) => ({ account, stream: name }));

/** What a policy says about each stream. */
export class StreamPolicies {
  readonly #policy: ForgetPolicy;
  readonly #isNamed: (stream: StreamName) => boolean;
  readonly #ownRules: (stream: StreamName) => StreamRules | undefined;
  readonly #minimumRules: readonly ((stream: StreamName) => StreamRules | undefined)[];

  constructor(policy: ForgetPolicy) {
    this.#policy = policy;
    this.#isNamed = policy.streams ? streamMatcher(policy.streams) : () => true;
    this.#ownRules = rulesFinder(policy.perStream ?? []);
    this.#minimumRules = [...Map.groupBy(policy.atLeast ?? [], ({ source }) => source).values()].map(rulesFinder);
  }

  /** Whether the stream may lose backups. */
  appliesTo(stream: StreamName): boolean {
    return groupOf(stream).some(this.#isNamed);
  }

  /** The stream keeps what any of these keeps. Equal rules are the same object. */
  rulesOf(stream: StreamName): readonly KeepRules[] {
    const group = groupOf(stream);
    const own = group.map((member) => this.#ownRules(member) ?? this.#policy);
    const minimums = this.#minimumRules.flatMap((find) => group.flatMap((member) => find(member) ?? []));
    return [...new Set([...own, ...minimums])];
  }

  /** How long the stream's changes stay in the log. Infinite if the policy leaves them alone. */
  momentsMsOf(stream: StreamName): number {
    if (this.#policy.only || !this.appliesTo(stream)) return Number.POSITIVE_INFINITY;
    return Math.max(...this.rulesOf(stream).map((rules) => this.momentsMsIn(rules)));
  }

  /** A stream's rules inherit the policy's time, but `withinMs` as their only rule is a promise that nothing is older. */
  momentsMsIn(rules: KeepRules): number {
    const inheritedMs = this.#policy.momentsMs ?? defaultMomentsMs;
    if (rules === this.#policy) return inheritedMs;
    const maxAgeMs = hasRule({ ...rules, withinMs: undefined }) ? undefined : rules.withinMs;
    return rules.momentsMs ?? Math.min(inheritedMs, maxAgeMs ?? inheritedMs);
  }
}

function rulesFinder(rules: readonly StreamRules[]): (stream: StreamName) => StreamRules | undefined {
  const lastFit = lastFitFinder(rules.map(({ match }) => match));
  return (stream) => rules[lastFit(stream)];
}
