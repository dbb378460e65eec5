import { planWithDoubts } from "../apply/plan-recovery.ts";
import type { PlanRequest } from "../plan/plan-request.ts";
import { viewOf } from "../plan/view.ts";
import type { Advice } from "./advice.ts";
import { adviseByPlan } from "./advise-by-plan.ts";
import { adviseRestart, failedServers } from "./advise-restart.ts";
import { decide } from "./decide.ts";

/**
 * What a person should do next. A failed server comes first, and returns under its name unless the operator has chosen a
 * removal that can be done. null: there is nothing to do, or only one probe. `adviseFailed` words the advice for failed
 * servers that cannot be removed. Pure. See docs/design/cluster-plan.md.
 */
export function advise(request: PlanRequest, adviseFailed = adviseRestart): Advice | null {
  if (request.clusterState.earlier === null) return null;
  const plan = planWithDoubts(request);
  if (plan.outlook === "whole") return null;
  const view = viewOf(request);
  const failed = plan.outlook === "hold" ? [] : failedServers(view);
  const recovery = decide(view, request.words);
  const needsServer = recovery.plan.steps.some(({ kind, id }) => kind === "add-node" || id === "ask:meta");
  const isRemovalChosen = failed.every(({ byWord }) => byWord) && !needsServer;
  return failed.length === 0 || isRemovalChosen ? adviseByPlan(view, plan, recovery) : adviseFailed(view, failed);
}
