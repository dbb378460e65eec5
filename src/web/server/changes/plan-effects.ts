// Decides whether a plan still does what was confirmed. Ordinary traffic changes most numbers of a plan: how many
// messages stay, what consumers will receive, how much fits within the limits. So a plan may restore less than was
// confirmed, but never more, and never by another method.

import { isDeepStrictEqual } from "node:util";
import type { ChosenBackups } from "../../../restore/choose/choose-backups.ts";
import { isWrite } from "../../../restore/plan/keys-plan.ts";
import type { RestorePlan } from "../../../restore/plan/restore-plan.ts";
import { countText, groupDigits } from "../../../text/text.ts";

/** What a plan does to one stream. */
export interface PlanEffect {
  readonly stream: string;
  readonly method: readonly unknown[];
  /** How many messages a merge restores. */
  readonly returning: number;
  /** The keys or objects that are written. */
  readonly keys: ReadonlySet<string>;
}

/** Pure. */
export function planEffect({ stream, action, merge, keys }: RestorePlan): PlanEffect {
  return {
    stream,
    method: [
      action,
      merge?.found === "missing",
      merge?.way,
      merge?.moved?.moves.map(({ name }) => name),
      keys !== undefined,
    ],
    returning: merge?.returning.messages ?? 0,
    keys: new Set(keys?.keys.filter(isWrite).map(({ key }) => key)),
  };
}

/** Says how the current plans go beyond the confirmed ones. Undefined if they do not. Pure. */
export function findDeviation(confirmed: readonly PlanEffect[], plans: readonly RestorePlan[]): string | undefined {
  const byStream = new Map(confirmed.map((effect) => [effect.stream, effect]));
  for (const { stream, method, returning, keys } of plans.map(planEffect)) {
    const before = byStream.get(stream);
    if (!before || !isDeepStrictEqual(method, before.method)) return `${stream} has changed since the plan was created`;
    if (returning > before.returning)
      return `${stream} has lost more since the plan was created: ${countText(returning, "message")} would be restored instead of ${groupDigits(before.returning)}`;
    if (!keys.isSubsetOf(before.keys)) return `more entries of ${stream} have changed since the plan was created`;
  }
  return undefined;
}

/** Whether two undos have found the same losses. Pure. */
export const hasSameLosses = (a: ChosenBackups, b: ChosenBackups): boolean =>
  isDeepStrictEqual(identifyLosses(a), identifyLosses(b));

const identifyLosses = ({ accidents }: ChosenBackups): readonly string[] =>
  accidents.map(({ kind, backup }) => `${kind} ${backup}`);

/** Each name becomes a pattern that every key is matched against. */
const maxPinnedKeys = 1000;

/**
 * Limits the revert of a whole bucket to the keys in its plan. Otherwise each write of an application would add a key
 * that nobody has confirmed, and a busy bucket could never be reverted. Undefined if that is not possible. Pure.
 */
export function limitToConfirmedKeys(
  chosen: ChosenBackups,
  [effect]: readonly PlanEffect[],
): ChosenBackups | undefined {
  const { bucket } = chosen.choices;
  const keys = [...(effect?.keys ?? [])];
  if (!bucket?.to || bucket.keys || keys.length === 0 || keys.length > maxPinnedKeys) return undefined;
  if (keys.some((key) => /[*>]/.test(key))) return undefined;
  return { ...chosen, choices: { ...chosen.choices, bucket: { ...bucket, keys } } };
}
