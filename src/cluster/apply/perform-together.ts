import type { RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import { observeTarget } from "../../restore/plan/observe-target.ts";
import type { RestoreTarget } from "../../restore/plan/restore-plan.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import type { StepRecord } from "./recovery-request.ts";

/** The state of a session's account before any of the steps began. */
export type TargetOf = (session: Session) => Promise<RestoreTarget>;

export interface FailedStep {
  readonly step: PlanStep;
  readonly error: RelightError;
}

/**
 * Carries out steps at the same time, each for another stream, and waits for all of them. Returns those that failed.
 * Each account is observed once, before any restore begins. Throws what `perform` throws.
 */
export async function performTogether(
  steps: readonly PlanStep[],
  perform: (step: PlanStep, targetOf: TargetOf) => Promise<RelightError | null>,
): Promise<readonly FailedStep[]> {
  const targets = new Map<Session, Promise<RestoreTarget>>();
  const targetOf: TargetOf = (session) => {
    const target = targets.get(session) ?? observeTarget(session, { oneByOne: true });
    targets.set(session, target);
    return target;
  };
  const results = await Promise.allSettled(steps.map((step) => perform(step, targetOf)));
  const failed: FailedStep[] = [];
  for (const [index, step] of steps.entries()) {
    const result = results[index];
    if (result?.status === "rejected") throw result.reason;
    if (result?.value) failed.push({ step, error: result.value });
  }
  return failed;
}

/** Sorts the records in the order of the plan. Steps that run at the same time end in any order. */
export function inOrderOf(batch: readonly PlanStep[], records: readonly StepRecord[]): readonly StepRecord[] {
  return batch.flatMap(({ id }) => records.filter((record) => record.id === id));
}
