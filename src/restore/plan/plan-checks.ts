import { Flag } from "../../hints/flag.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { isCopy } from "../../jetstream/copies/is-copy.ts";
import { countText } from "../../text/text.ts";
import { type Remark, remarkText, withRemarkCodes } from "./remarks.ts";
import type { Refusal } from "./restore-plan.ts";
import { shareText } from "./share-text.ts";

/** Checks of a plan. Each looks at one aspect and is pure. A person reads what they find in this order. */
export interface PlanChecks<Case> {
  readonly refusals: readonly ((one: Case) => readonly Refusal[])[];
  readonly warnings: readonly ((one: Case) => readonly Remark[])[];
}

/** Has the codes of its warnings: see `codedRemarks`. */
export interface Findings {
  readonly warnings: readonly string[];
  readonly refusals: readonly Refusal[];
}

export function runChecks<Case>({ refusals, warnings }: PlanChecks<Case>, one: Case): Findings {
  return findings(
    warnings.flatMap((check) => check(one)),
    refusals.flatMap((check) => check(one)),
  );
}

const findings = (warnings: readonly Remark[], refusals: readonly Refusal[] = []): Findings =>
  withRemarkCodes({ warnings: warnings.map(remarkText), refusals }, warnings);

/** Messages that the server removes because of their age. `when`: "at once". */
export function checkAges(
  expired: number,
  messages: number,
  config: StreamConfig,
  when: string,
  mayBeEmpty = false,
): Findings {
  if (expired === 0 || (config.max_age ?? 0) === 0) return { warnings: [], refusals: [] };
  const detail = shareText(expired, messages, "message");
  const text = `max_age will delete ${detail} ${when}`;
  if (expired < messages || mayBeEmpty)
    return findings([{ code: "max-age", text: `${text}. Pass ${Flag.liftMaxAge} to keep them`, detail }]);
  const hint = `Pass ${Flag.liftMaxAge} to keep the expired messages, and set max_age again when you no longer need them.`;
  return { warnings: [], refusals: [{ code: "max-age", text: `${text}, leaving the stream empty`, hint }] };
}

export function checkTtl(messages: number): readonly Remark[] {
  if (messages === 0) return [];
  const detail = `${countText(messages, "message")} with a TTL`;
  return [
    { code: "message-ttl", text: `messages with an expired per-message TTL will be dropped (${detail})`, detail },
  ];
}

/** `when`: "it is restored". */
export const checkCopying = (config: StreamConfig, when: string): readonly string[] =>
  isCopy(config) ? [`the stream will resume copying from its origin streams as soon as ${when}`] : [];
