import type { ApplyStart } from "../../cluster/apply/apply-recovery.ts";
import type { ClusterPlan } from "../../cluster/plan/cluster-plan.ts";
import type { ClusterState } from "../../cluster/state/cluster-state.ts";
import { renderClusterPlan } from "./cluster-plan.ts";
import { printText } from "./print-text.ts";
import { situationLine } from "./situation-line.ts";

/**
 * Prints the plans of a recovery: the situation at the start, then in full the first plan with more than a wait. Later
 * plans are reported step by step, see `RecoveryProgress`.
 */
export function planPrinter(
  { probe, ledger }: ApplyStart,
  color: boolean,
): (plan: ClusterPlan, missing?: readonly string[]) => void {
  const clusterState: ClusterState = {
    format: "relight-cluster-picture",
    formatVersion: 1,
    earlier: null,
    later: probe,
  };
  let started = false;
  let printed = false;
  return (plan, missing) => {
    const situation = started ? null : situationLine({ plan, clusterState, ledger, missing, applied: true });
    started = true;
    const inFull = !printed && plan.outlook !== "wait" && plan.steps.length > 0;
    printed ||= plan.outlook !== "wait";
    if (inFull) {
      printText(`${renderClusterPlan(plan, { situation, notSeen: [], ledger: null, color, applied: true })}\n`);
    } else if (situation !== null) printText(`${situation}\n`);
  };
}
