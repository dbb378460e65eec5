import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Refusal } from "./restore-plan.ts";

/** What a check finds: a warning, or a reason to refuse. */
export type Finding = string | Refusal;

/** Looks at one aspect of what is planned. Pure. */
export type PlanCheck<Case> = (one: Case) => readonly Finding[];

export interface Findings {
  readonly warnings: readonly string[];
  readonly refusals: readonly Refusal[];
}

export function runChecks<Case>(checks: readonly PlanCheck<Case>[], one: Case): Findings {
  const findings = checks.flatMap((check) => check(one));
  return {
    warnings: findings.filter((finding) => typeof finding === "string"),
    refusals: findings.filter((finding) => typeof finding !== "string"),
  };
}

/** Messages that the server removes because of their age. `when`: "at once". */
export function checkAges(expired: number, messages: number, config: StreamConfig, when: string): readonly Finding[] {
  if (expired === 0 || (config.max_age ?? 0) === 0) return [];
  const text = `max_age would remove ${expired} of ${messages} messages ${when}`;
  if (expired < messages) return [`${text}; --lift-max-age keeps them`];
  const hint = "Pass --lift-max-age to keep them, and set max_age again when you have what you need.";
  return [{ code: "max-age", text: `${text}: the stream would be empty`, cure: hint }];
}

export const checkTtl = (messages: number): readonly Finding[] =>
  messages === 0 ? [] : [`${messages} messages have a time to live of their own; those that have expired are dropped`];

/** `when`: "it is restored". */
export const checkCopying = ({ mirror, sources }: StreamConfig, when: string): readonly Finding[] =>
  mirror == null && (sources?.length ?? 0) === 0
    ? []
    : [`the stream copies from other streams, and continues as soon as ${when}`];
