import { RelightError } from "../../../errors.ts";
import { fewMerges, manyMergesLines, manyMergesWarnings } from "../../../restore/merge/report/many-merges.ts";
import type { RestorePlan } from "../../../restore/plan/restore-plan.ts";
import type { StreamRestoreResult } from "../../../restore/restore-streams.ts";
import { countText, nameList, shortNameList } from "../../../text/text.ts";
import type { ClusterStep, RestorePlanDocument } from "../api.ts";
import type { RunningJob } from "./jobs.ts";
import { describePlan, keptKeys, resultText, splitLines } from "./restore-steps.ts";

type Planned = Pick<RestorePlanDocument, "steps" | "warnings" | "refusals">;

/** The plan of a restore of several streams, with a step for each or a summary. One refusal stops them all. Pure. */
export function severalPlan(results: readonly StreamRestoreResult[], account: string): Planned {
  const plans = results.flatMap(({ plan }) => plan ?? []);
  const refusals = results.flatMap((result): Planned["refusals"] => {
    const reasons = [...(result.plan?.refusals ?? [])];
    if (reasons.length === 0 && "error" in result)
      reasons.push({ code: result.error.code, text: result.error.message, hint: result.error.hint });
    return reasons.map((reason) => ({ ...reason, text: `${result.stream}: ${reason.text}` }));
  });
  if (refusals.length === 0 && plans.every(({ action }) => action === "skip")) {
    const differing = plans.flatMap(({ stream, keys }) => {
      const kept = keys && keptKeys(keys);
      return kept ? { ...kept, text: `${stream}: ${kept.text}` } : [];
    });
    const nothing = {
      text: "This backup contains nothing to restore into the selected streams",
      hint: "Select an earlier backup.",
    };
    refusals.push(...(differing.length > 0 ? differing : [nothing]));
  }
  if (plans.length > fewMerges && plans.every(({ merge, keys }) => merge ?? keys)) {
    const more = refusals.splice(fewMerges).length;
    if (more > 0)
      refusals.push({
        text: `${countText(more, "more error")} not shown`,
        hint: "Run the restore from the command line to list all errors.",
      });
    return { refusals, ...splitLines([...manyMergesLines(plans), ...manyMergesWarnings(plans)]) };
  }
  const what = (plan: RestorePlan): string => {
    const isSkipped = plan.action === "skip" && !plan.keys && !plan.merge?.removedAgain.length;
    if (!isSkipped)
      return describePlan(plan, account)
        .steps.map((step) => step.replace(/(?<![.:])$/, "."))
        .join(" ");
    if (plan.merge?.consumed)
      return "Will be skipped: cannot determine whether the missing messages were acknowledged or purged.";
    return "Will be skipped: the stream already contains every message in this backup.";
  };
  return {
    refusals,
    steps: plans.map((plan) => `${plan.stream}: ${what(plan)}`),
    warnings: sharedWarnings(plans, account),
  };
}

/** Each warning once, with the streams it applies to. */
function sharedWarnings(plans: readonly RestorePlan[], account: string): readonly string[] {
  const warnings = plans.flatMap((plan) =>
    describePlan(plan, account).warnings.map((text) => ({ text, stream: plan.stream })),
  );
  const byText = Map.groupBy(warnings, ({ text }) => text);
  return [...byText].map(([text, group]) => `${nameList(group.map(({ stream }) => stream))}: ${text}`);
}

/** Changes the step of one stream. The job's steps are the names of its streams. */
export function showStream(job: RunningJob, stream: string, change: Omit<ClusterStep, "text">): void {
  job.show({ steps: job.document.steps.map((step) => (step.text === stream ? { ...step, ...change } : step)) });
}

export function showResult(result: StreamRestoreResult, job: RunningJob): void {
  if ("error" in result) showStream(job, result.stream, { state: "failed", note: result.error.message });
  else {
    const note = result.status === "restored" ? resultText(result.done) : "Not changed.";
    showStream(job, result.stream, { state: "done", note });
  }
}

/** Lists the faults that the checks after the restore have found. Throws if a stream has failed, with the code and the hint of the first one. */
export function severalResult(results: readonly StreamRestoreResult[]): string {
  const failed = results.filter((result) => "error" in result);
  const restored = results.filter(({ status }) => status === "restored").length;
  const text = `${countText(restored, "stream")} restored`;
  const faults = results.flatMap((result) =>
    result.status === "restored"
      ? (result.done.outcome.faults ?? []).map(
          (fault) => `Action required: ${result.stream}: ${fault.text}. ${fault.hint}`,
        )
      : [],
  );
  if (!failed[0]) return [`${text}.`, ...faults].join("\n");
  const { code, hint } = failed[0].error;
  throw new RelightError(code, `${text}, but failed to restore ${shortNameList(failed.map(({ stream }) => stream))}`, {
    hint,
  });
}
