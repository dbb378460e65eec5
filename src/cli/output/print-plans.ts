import { keysPlanLines } from "../../restore/merge/report/keys-report.ts";
import { mergePlanLines } from "../../restore/merge/report/merge-report.ts";
import { block, type DetailLevel, type PlanLine, selectLines } from "../../restore/merge/report/plan-lines.ts";
import type { RestorePlan } from "../../restore/plan/restore-plan.ts";
import { detailLevel } from "./detail-level.ts";
import { printText } from "./print-text.ts";
import { groupRemarks } from "./restore-remarks.ts";

interface Layout {
  /** The run has several streams, so a warning names those that it applies to. */
  readonly isOfMany: boolean;
}

function planLines(plan: RestorePlan): readonly PlanLine[] {
  if (plan.keys) return keysPlanLines(plan, plan.keys);
  return plan.merge ? mergePlanLines(plan, plan.merge) : [];
}

/** The plans of merges: first what the operator must do or decide, each warning once, then a block for each stream. Pure. */
export function renderPlans(plans: readonly RestorePlan[], level: DetailLevel, { isOfMany }: Layout): string {
  const streams = plans.map((plan) => ({ stream: plan.stream, lines: selectLines(planLines(plan), level) }));
  const actions = streams.flatMap(({ stream, lines }) =>
    lines.flatMap(({ section, remark, text }) => (section === "action" ? { stream, remark: remark ?? text } : [])),
  );
  const warnings = groupRemarks(actions, {}).map(({ text, scope }) => (isOfMany ? `${scope}: ${text}` : text));
  const blocks = streams
    .filter(({ lines }) => lines.length > 0)
    .map(({ lines }) => lines.filter(({ section }) => section !== "action"));
  return [...warnings.map((text) => `warning: ${text}\n`), ...blocks.map((lines) => block(lines, level))].join("");
}

export const printPlans = (plans: readonly RestorePlan[], layout: Layout): void =>
  printText(renderPlans(plans, detailLevel(), layout));
