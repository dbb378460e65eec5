import { Flag } from "../../hints/flag.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Refusal } from "./restore-plan.ts";

/** Checks of a plan. Each looks at one aspect and is pure. A person reads what they find in this order. */
export interface PlanChecks<Case> {
  readonly refusals: readonly ((one: Case) => readonly Refusal[])[];
  readonly warnings: readonly ((one: Case) => readonly string[])[];
}

export interface Findings {
  readonly warnings: readonly string[];
  readonly refusals: readonly Refusal[];
}

export function runChecks<Case>({ refusals, warnings }: PlanChecks<Case>, one: Case): Findings {
  return { warnings: warnings.flatMap((check) => check(one)), refusals: refusals.flatMap((check) => check(one)) };
}

/** Messages that the server removes because of their age. `when`: "at once". */
export function checkAges(
  expired: number,
  messages: number,
  config: StreamConfig,
  when: string,
  mayBeEmpty = false,
): Findings {
  if (expired === 0 || (config.max_age ?? 0) === 0) return { warnings: [], refusals: [] };
  const text = `max_age would remove ${expired} of ${messages} messages ${when}`;
  if (expired < messages || mayBeEmpty) return { warnings: [`${text}; ${Flag.liftMaxAge} keeps them`], refusals: [] };
  const hint = `Pass ${Flag.liftMaxAge} to keep them, and set max_age again when you have what you need.`;
  return { warnings: [], refusals: [{ code: "max-age", text: `${text}: the stream would be empty`, hint }] };
}

export const checkTtl = (messages: number): readonly string[] =>
  messages === 0 ? [] : [`${messages} messages have a time to live of their own; those that have expired are dropped`];

/** `when`: "it is restored". */
export const checkCopying = ({ mirror, sources }: StreamConfig, when: string): readonly string[] =>
  mirror == null && (sources?.length ?? 0) === 0
    ? []
    : [`the stream copies from other streams, and continues as soon as ${when}`];
