import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import type { View } from "../plan/view.ts";
import type { LeftOver } from "./recovery-request.ts";

/**
 * What a person has to check after a stream was restored: streams that copy from it, and consumers that the backup
 * lacks. Later plans cannot see either. Pure.
 */
export function manualChecks(step: PlanStep, { steps }: ClusterPlan, { copies }: View): readonly LeftOver[] {
  if (step.kind !== "restore") return [];
  const { account, stream } = step.target;
  const flows = new Set((copies.get(`${account}/${stream}`) ?? []).map(({ key }) => `ask:flow:${key}`));
  return steps
    .filter(({ id, target }) => {
      const ofStream = target.account === account && target.stream === stream;
      return flows.has(id) || (ofStream && id.startsWith("ask:consumer:"));
    })
    .map(({ id, why, blockers }) => ({ step: id, text: why, cure: blockers[0]?.cure ?? why }));
}
