import type { ClusterPlan } from "../plan/cluster-plan.ts";
import type { MissingStream } from "../plan/missing-streams.ts";
import { outcomeSummary } from "./outcome-summary.ts";
import type { LeftOver, RecoveryOutcome, StepRecord } from "./recovery-request.ts";
import type { Tally } from "./tally.ts";

/** The state of a run when it ends. */
export interface EndedRun {
  readonly begun: Date;
  readonly steps: readonly StepRecord[];
  readonly tally: Tally;
  /** By subject: leftovers that a person has to check although the last plan does not mention them. */
  readonly asked: ReadonlyMap<string, LeftOver>;
  /** Leftovers of the last plan. */
  readonly found: readonly LeftOver[];
  readonly plan: ClusterPlan | null;
  /** Streams that hold less than before, or less than their backup, in the last probe. */
  readonly missing: readonly MissingStream[];
  /** Streams that were given up without a backup, because the operator released them. */
  readonly released: readonly string[];
  /** The streams with fewer replicas, which the operator accepted, in words. Null: none. */
  readonly fewer: string | null;
  readonly ledger: string;
  readonly audit: string;
}

/**
 * The outcome of a run. `status` says how the run ended. Failed steps and leftovers can make the final status worse.
 */
export function outcomeOf(status: RecoveryOutcome["status"], run: EndedRun): RecoveryOutcome {
  const { begun, steps, tally, asked, found, plan, fewer, released, ledger, audit } = run;
  const deviations = tally.deviations.map(({ step, error }) => ({ step, text: error.message, cure: error.hint }));
  const all = [...deviations, ...found].map((one) => [one.step ?? one.text, one] as const);
  const known = [...new Map([...asked, ...all]).values()];
  const left = [...known, ...stillMissing(run, known)];
  const failed = failedIds(status, steps, tally);
  const settled = settledStatus(status, {
    failures: failed.length > 0,
    left: left.length > 0,
    steps: steps.length > 0,
  });
  const seconds = (Date.now() - begun.getTime()) / 1000;
  return {
    format: "relight-cluster-recovery",
    formatVersion: 1,
    begunAt: begun.toISOString(),
    seconds,
    status: settled,
    summary: outcomeSummary({ status: settled, steps, failed, left, seconds, plan }, { fewer, released }),
    steps,
    failed,
    left,
    plan,
    ledger,
    audit,
  };
}

/** Missing data that no step mentions. A run that was interrupted may not have reached it yet. */
function stillMissing({ missing }: EndedRun, known: readonly LeftOver[]): readonly LeftOver[] {
  const said = new Set(known.map(({ step }) => step?.slice(step.lastIndexOf(":") + 1)));
  return missing
    .filter(({ key }) => !said.has(key))
    .map(({ key, text, hint }) => ({ step: `missing:${key}`, text, cure: hint }));
}

/** The failed steps that did not stop the run, and the one that did, if any. */
function failedIds(
  status: RecoveryOutcome["status"],
  steps: readonly StepRecord[],
  { failures }: Tally,
): readonly string[] {
  const ids = failures.map(({ step }) => step);
  const last = steps.at(-1);
  return status === "failed" && last !== undefined && !ids.includes(last.id) ? [...ids, last.id] : ids;
}

function settledStatus(
  status: RecoveryOutcome["status"],
  found: { readonly failures: boolean; readonly left: boolean; readonly steps: boolean },
): RecoveryOutcome["status"] {
  if (status !== "recovered" && status !== "left") return status;
  if (found.failures) return "failed";
  if (found.left) return "left";
  return found.steps ? status : "whole";
}
