import type { PlanStep } from "../plan/cluster-plan.ts";
import type { Proposal } from "./watch-request.ts";

/**
 * Identifies a proposal, to report only new ones. Ignores short waits, such as for a replica that is catching up,
 * because they come and go in every healthy cluster. Also ignores elapsed time. Empty if nothing is proposed. Pure.
 */
export function proposalSignature({ plan, unasked }: Proposal): string {
  const steps = plan.steps.filter(isLasting).map(({ id, state, until, blockers }) => {
    return [id, state, until === null ? "" : "timed", ...blockers.map(({ code }) => code)].join(" ");
  });
  if (steps.length === 0) return "";
  // Elapsed time is not reported, since the steps that follow it are.
  const reasons = new Set(unasked.reasons.map(({ code }) => code).filter((code) => code !== "not-silent-enough"));
  return JSON.stringify([steps, [...reasons]]);
}

/** Whether a step is worth reporting: all except waits that end by themselves. */
export function isLasting({ kind, id, blockers }: PlanStep): boolean {
  return kind !== "wait" || blockers.length > 0 || /^wait:(?:server|starting|returned):/.test(id);
}
