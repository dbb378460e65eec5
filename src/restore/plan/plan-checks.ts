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
  const text = `max_age will delete ${expired} of ${countText(messages, "message")} ${when}`;
  if (expired < messages || mayBeEmpty)
    return { warnings: [`${text}. Pass ${Flag.liftMaxAge} to keep them`], refusals: [] };
  const hint = `Pass ${Flag.liftMaxAge} to keep the expired messages, and set max_age again when you no longer need them.`;
  return { warnings: [], refusals: [{ code: "max-age", text: `${text}, leaving the stream empty`, hint }] };
}

export const checkTtl = (messages: number): readonly string[] =>
  messages === 0
    ? []
    : [`messages with an expired per-message TTL will be dropped (${countText(messages, "message")} with a TTL)`];

/** `when`: "it is restored". */
export const checkCopying = ({ mirror, sources }: StreamConfig, when: string): readonly string[] =>
  mirror == null && (sources?.length ?? 0) === 0
    ? []
    : [`the stream will resume copying from its origin streams as soon as ${when}`];
