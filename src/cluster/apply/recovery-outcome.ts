import { isWhole, type LossReport } from "../../restore/plan/loss-report.ts";
import { capitalized, shortNameList } from "../../text/text.ts";
import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import { copiesAmong, lostCopy, mirrorGaps } from "../plan/lost-copies.ts";
import type { MissingStream } from "../plan/missing-streams.ts";
import { stepLabel } from "../plan/step-label.ts";
import type { View } from "../plan/view.ts";
import type { ManualCheck } from "../state/ledger.ts";
import type { LeftOver, RecoveryOutcome, StepRecord } from "./recovery-request.ts";
import type { Tally } from "./tally.ts";
import { streamOfStep } from "./tally.ts";

/** The state of a run when it ends. */
export interface EndedRun {
  readonly begun: Date;
  readonly seconds: number;
  readonly steps: readonly StepRecord[];
  readonly tally: Tally;
  /** What the operator has to check although the last plan does not mention it. */
  readonly checks: readonly ManualCheck[];
  /** Leftovers of the last plan. */
  readonly leftovers: readonly LeftOver[];
  readonly plan: ClusterPlan | null;
  /** Streams that hold less than before, or less than their backup, in the last probe. */
  readonly missing: readonly MissingStream[];
  /** Streams that were given up without a backup, because the operator released them. */
  readonly released: readonly string[];
  readonly lossReport: LossReport;
  /** Describes the under-replicated streams that the operator accepted. Null: none. */
  readonly fewer: string | null;
  readonly ledger: string;
  readonly audit: string;
}

/**
 * The outcome of a run. `status` says how the run ended. Failed steps and leftovers can make the final status worse.
 */
export function buildRecoveryOutcome(status: RecoveryOutcome["status"], run: EndedRun): RecoveryOutcome {
  const { begun, seconds, steps, tally, checks, leftovers, plan, ledger, audit } = run;
  const deviations = tally.deviations.map(({ step, error }) => ({ step, text: error.message, hint: error.hint }));
  const reported = withoutDuplicates([...checks, ...deviations, ...leftovers]);
  const left = [...reported, ...unreportedMissingData(run, reported), ...dataLeftInBackups(run)];
  const failed = failedIds(status, steps, tally);
  const finalStatus = resolveStatus({ status, failed, left, steps });
  return {
    format: "relight-cluster-recovery",
    formatVersion: 1,
    begunAt: begun.toISOString(),
    seconds,
    status: finalStatus,
    summary: outcomeSummary({ status: finalStatus, steps, failed, left, seconds, plan }, run),
    steps,
    failed,
    left,
    lossReport: run.lossReport,
    plan,
    ledger,
    audit,
  };
}

function withoutDuplicates(items: readonly LeftOver[]): readonly LeftOver[] {
  const byId = new Map(items.map((item) => [item.step ?? item.text, item]));
  return [...byId.values()];
}

/** Missing data that no step mentions. A run that was interrupted may not have reached it yet. */
function unreportedMissingData({ missing, steps, plan }: EndedRun, reported: readonly LeftOver[]): readonly LeftOver[] {
  const ids = new Set(reported.map(({ step }) => step));
  const reportedKeys = new Set(
    [...steps, ...(plan?.steps ?? [])]
      .filter(({ id, target }) => ids.has(id) && target.consumer === null)
      .map(({ target }) => streamOfStep(target)),
  );
  return missing
    .filter(({ key }) => !reportedKeys.has(key))
    .map(({ key, text, hint }) => ({ step: `missing:${key}`, text, hint }));
}

/** The summary has the counts and the commands. */
function dataLeftInBackups({ lossReport }: EndedRun): readonly LeftOver[] {
  const wanted = lossReport.onlyInBackup.filter(({ isWanted }) => isWanted);
  return Array.from(new Set(wanted.map(({ account = "", stream }) => `${account}/${stream}`)), (key) => ({
    step: `incomplete:${key}`,
    text: `some data of ${key} was not restored and is only in a backup`,
    hint: 'Follow the steps under "Not restored" in the summary.',
  }));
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

/** `left`: work remains for the operator. `whole`: there was nothing to do. */
function resolveStatus({ status, failed, left, steps }: Omit<Ending, "seconds" | "plan">): RecoveryOutcome["status"] {
  if (status !== "recovered" && status !== "left") return status;
  if (failed.length > 0) return "failed";
  if (left.length > 0) return "left";
  return steps.length > 0 ? status : "whole";
}

type Ending = Pick<RecoveryOutcome, "status" | "steps" | "failed" | "left" | "seconds" | "plan">;

/** Says in one sentence how a recovery ended. Pure. */
function outcomeSummary({ status, steps, failed, left, seconds, plan }: Ending, run: EndedRun): string {
  const completedCount = steps.filter(({ state }) => state === "done").length;
  const completedText = `${completedCount} ${completedCount === 1 ? "step" : "steps"} completed`;
  switch (status) {
    case "whole":
      return plan?.summary ?? "Nothing to do.";
    case "recovered":
      return `Recovery finished: ${completedText} in ${seconds.toFixed(1)} s. ${capitalized(describeFinalState(run))}.`;
    case "left":
      if (plan?.outlook === "hold") return `${completedText}. ${plan.summary}`;
      return (
        `${completedCount === 0 ? "No steps were completed" : completedText}. ${left.length} ` +
        `${left.length === 1 ? "item needs" : "items need"} attention.`
      );
    case "failed":
      return `${completedText}. ${describeFailures(steps, failed)}`;
    case "cancelled":
      if (steps.at(-1)?.state !== "unknown")
        return `${completedCount === 0 ? "No steps were completed" : completedText}.`;
      return (
        (completedCount === 0 ? "" : `${completedText}. `) +
        `Step "${stepLabel(steps.at(-1)?.id ?? "")}" was interrupted and its result is unknown.`
      );
  }
}

function describeFinalState({ fewer, released, lossReport }: EndedRun): string {
  const state = fewer ?? (isWhole(lossReport) ? "the cluster is healthy" : "the cluster is operational");
  if (released.length === 0) return state;
  const lost = `Accepted data loss: ${shortNameList(released)}`;
  return `${state}. ${lost}`;
}

function describeFailures(steps: readonly StepRecord[], failed: readonly string[]): string {
  if (failed.length > 1) return `${failed.length} steps failed: ${failed.map(stepLabel).join(", ")}`;
  return `Step "${stepLabel(failed[0] ?? "")}" failed: ${steps.findLast(({ id }) => id === failed[0])?.error?.message}`;
}

/**
 * What the operator has to check after a step, and later plans cannot see. After a removal: the copies that it loses. After
 * a restore: streams that copy from that stream, and consumers that were left to the operator. After any step: the
 * mirrors that have missed messages while they were down. Pure.
 */
export const manualChecks = (step: PlanStep, plan: ClusterPlan, view: View): readonly ManualCheck[] => [
  ...checksOfStep(step, plan, view),
  ...mirrorGaps(view),
];

function checksOfStep(step: PlanStep, { steps }: ClusterPlan, view: View): readonly ManualCheck[] {
  if (step.kind === "peer-remove")
    return copiesAmong(step.givesUp, view).map((copy) => lostCopy(copy.account, copy.stream));
  if (step.kind !== "restore" && step.kind !== "restore-consumers") return [];
  const key = streamOfStep(step.target) ?? "";
  const downstream = new Set(view.copies.get(key)?.map((copy) => `ask:flow:${copy.key}`));
  return steps
    .filter(({ id, reason, target }) => downstream.has(id) || (reason === "consumer" && streamOfStep(target) === key))
    .map(({ id, why, blockers }) => ({ step: id, text: why, hint: blockers[0]?.hint ?? why }));
}
