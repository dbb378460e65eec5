import type { StepRecord } from "../apply/recovery-request.ts";
import type { Blocker, PlanStep } from "../plan/cluster-plan.ts";

/** The result of one change that an operator asked for: plain JSON data. */
export interface ChangeOutcome {
  readonly format: "relight-cluster-change";
  readonly formatVersion: 1;
  readonly status: /** The change was made and verified. */
    | "done"
    /** The change was refused, and nothing was changed. */
    | "refused"
    /** There was nothing to do. */
    | "nothing"
    /** A dry run: the change is possible. */
    | "planned"
    /** The operator declined. */
    | "declined"
    /** The servers refused the change, or its effect was not seen. */
    | "failed"
    /** The change was requested, but its result was not awaited. */
    | "cancelled";
  /** One sentence for a person. */
  readonly summary: string;
  /** The planned step. Null if none was needed. */
  readonly step: PlanStep | null;
  /** The reasons against the change, whether the operator forced it or not. */
  readonly blockers: readonly Blocker[];
  /** The operator forced the change despite the blockers. */
  readonly forced: boolean;
  /** The step that was carried out. Null: none. */
  readonly record: StepRecord | null;
  /** What a person still has to do. */
  readonly left: readonly string[];
  /** The audit log. Null if nothing was done, or if there is no ledger beside which it could be. */
  readonly audit: string | null;
}

export const changeFormat = { format: "relight-cluster-change", formatVersion: 1 } as const;
