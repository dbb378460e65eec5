import type { LeftOver, RecoveryOutcome } from "../cluster/apply/recovery-request.ts";
import type { ChangeOutcome } from "../cluster/change/change-outcome.ts";
import type { Blocker, ClusterPlan, PlanStep } from "../cluster/plan/cluster-plan.ts";
import type { VersionHazard } from "../cluster/state/version-hazards.ts";
import type { WithCure } from "../hints/released-field.ts";
import { withCure } from "../hints/released-field.ts";
import { commandText } from "../hints/shell-command.ts";
import { type CompleteCommand, type PlainLossReport, plainReport } from "../restore/plan/loss-report.ts";

/**
 * The steps that recover a cluster, in order. A plan is true only for the moment for which it was made. Before each
 * step, look and plan again; do the step only if the new plan has it too, as `ready`.
 */
export interface ClusterPlanJson extends Omit<ClusterPlan, "hazards" | "steps"> {
  /** Known faults of the versions seen. */
  readonly hazards: readonly WithCure<VersionHazard>[];
  readonly steps: readonly PlanStepJson[];
}

export interface PlanStepJson extends Omit<PlanStep, "blockers" | "reason"> {
  /** Why the step cannot be done. */
  readonly blockers: readonly WithCure<Blocker>[];
}

/** The result of a recovery. */
export interface RecoveryOutcomeJson extends Omit<RecoveryOutcome, "left" | "plan" | "lossReport"> {
  /**
   * The data of the lost streams, also of those that a killed run has restored. Everything is whole only if its last two
   * lists are empty. Releases up to 1.1 do not write it.
   */
  readonly lossReport?: PlainLossReport | undefined;
  /** What is left and how to solve it. Empty if everything is done. */
  readonly left: readonly WithCure<LeftOver>[];
  /** The last plan. Null if none could be made. */
  readonly plan: ClusterPlanJson | null;
}

/** The result of one change that an operator asked for. */
export interface ChangeOutcomeJson extends Omit<ChangeOutcome, "step" | "blockers"> {
  /** The planned step. Null if none was needed. */
  readonly step: PlanStepJson | null;
  /** The reasons against the change, whether the operator forced it or not. */
  readonly blockers: readonly WithCure<Blocker>[];
}

const planStepJson = ({ reason: _reason, ...step }: PlanStep): PlanStepJson => ({
  ...step,
  blockers: step.blockers.map(withCure),
});

export function clusterPlanJson(plan: ClusterPlan): ClusterPlanJson {
  return { ...plan, hazards: plan.hazards.map(withCure), steps: plan.steps.map(planStepJson) };
}

export function recoveryOutcomeJson(
  outcome: RecoveryOutcome,
  complete: CompleteCommand = commandText,
): RecoveryOutcomeJson {
  const { left, lossReport, plan } = outcome;
  return {
    ...outcome,
    left: left.map(withCure),
    lossReport: plainReport(lossReport, complete),
    plan: plan && clusterPlanJson(plan),
  };
}

export function changeOutcomeJson(outcome: ChangeOutcome): ChangeOutcomeJson {
  return { ...outcome, step: outcome.step && planStepJson(outcome.step), blockers: outcome.blockers.map(withCure) };
}
