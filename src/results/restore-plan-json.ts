import type { WithCure } from "../hints/released-field.ts";
import { withCure } from "../hints/released-field.ts";
import type { Refusal, RestorePlan, StreamRestoreEvent } from "../restore/plan/restore-plan.ts";

/** A reason not to restore, and what the user can do about it. */
export type RefusalJson = WithCure<Refusal>;

/** Everything that a restore would do. */
export interface RestorePlanJson extends Omit<RestorePlan, "refusals"> {
  readonly refusals: readonly RefusalJson[];
}

export const restorePlanJson = (plan: RestorePlan): RestorePlanJson => ({
  ...plan,
  refusals: plan.refusals.map(withCure),
});

export type ShownRestoreEvent =
  | Exclude<StreamRestoreEvent, { readonly kind: "planned" }>
  | { readonly kind: "planned"; readonly plan: RestorePlanJson };
