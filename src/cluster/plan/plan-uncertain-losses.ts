import { streamKey } from "../state/ledger.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { makeStep, verifications } from "./make-step.ts";
import type { View } from "./view.ts";

/**
 * Waits for signs of a loss that only one probe shows so far. They must not be acted on yet, but the plan must not be
 * empty either: a consumer that the last step set back would be forgotten. `planned`: the other steps of the plan.
 */
export function planUncertainLosses(view: View, planned: readonly PlanStep[]): readonly PlanStep[] {
  return view.regressions.flatMap(({ certain, account, stream, consumer, text }) => {
    const known = planned.some(({ target }) => target.account === account && target.stream === stream);
    if (certain || known) return [];
    return [
      makeStep({
        kind: "wait",
        id: `sign:${streamKey(account, stream)}${consumer === null ? "" : ` > ${consumer}`}`,
        target: { account, stream, consumer },
        why: `${text}; another probe will show whether that lasts`,
        verify: verifications.leaderStable,
        safe: true,
        waiting: true,
      }),
    ];
  });
}
