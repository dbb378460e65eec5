import { hintOf, RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { inTarget, suggested } from "../../hints/shell-command.ts";
import { safetyHoldDays } from "../../repository/retention/holds.ts";
import { faultLines } from "../../restore/plan/fault.ts";
import { redeliveryRemarks } from "../../restore/plan/plan-redeliveries.ts";
import { tailLines } from "../../restore/plan/plan-tail.ts";
import { codedRemarks, type Remark, remarkText, resolveRemarks, warningsOf } from "../../restore/plan/remarks.ts";
import type { RestorePlan } from "../../restore/plan/restore-plan.ts";
import type { StreamRestoreResult } from "../../restore/restore-streams.ts";
import type { ExecutedRestore } from "../../restore/send/execute-restore.ts";
import { countText, groupDigits, shortCommaList } from "../../text/text.ts";
import { detailLevel } from "./detail-level.ts";
import { printPlans } from "./print-plans.ts";
import { printMessage, printText } from "./print-text.ts";
import { groupRemarks, remarksText, selectRemarks } from "./restore-remarks.ts";
import { planHeadline, printRestoreResult, restoredHeadline } from "./restore-report.ts";
import { suggest } from "./suggest.ts";

/** A merge has its own report, and shows its warnings before it asks. */
export const hasMergePlan = ({ plan }: StreamRestoreResult): boolean =>
  plan?.merge !== undefined || plan?.keys !== undefined;

/**
 * The text of a restore's results. One stream gets a full report. Several streams get one line each as they finish, and
 * their notes, warnings and hints follow once at the end.
 */
export class RestoreSummary {
  /** The results whose details have not been printed yet. */
  readonly #deferred: StreamRestoreResult[] = [];
  /** The merges of a dry run, which share their warnings. */
  readonly #deferredPlans: RestorePlan[] = [];
  readonly #shownPlans = new Map<string, RestorePlan>();

  /** Whether {@link finish} prints the totals. */
  get hasTotals(): boolean {
    return this.#deferred.length > 0;
  }

  /** Prints the plans of merges that are about to run. */
  printPlans(plans: readonly RestorePlan[], layout: { readonly isOfMany: boolean }): void {
    for (const plan of plans) this.#shownPlans.set(plan.stream, plan);
    printPlans(plans, layout);
  }

  printResult(settled: StreamRestoreResult, { isOfMany }: { readonly isOfMany: boolean }): void {
    const result = isOfMany ? withStreamInError(settled) : settled;
    if (isOfMany && result.status === "planned" && hasMergePlan(result)) {
      this.#deferredPlans.push(result.plan);
      return;
    }
    if (!isOfMany || hasMergePlan(result)) {
      printRestoreResult(result, { isOfMany, shownPlan: this.#shownPlans.get(result.stream) });
      return;
    }
    this.#deferred.push(result);
    printBriefResult(result);
  }

  /** Call it with all results. The warnings come last, so that none has scrolled away. */
  finish(results: readonly StreamRestoreResult[]): void {
    if (this.#deferredPlans.length > 0) {
      printPlans(this.#deferredPlans, { isOfMany: true });
      printText("Nothing was changed.\n");
    }
    const deferred = this.#deferred;
    const total = Math.max(results.length, deferred.length);
    const deferredStreams = new Set(deferred.map(({ stream }) => stream));
    const reported = results.filter(
      (result) => result.status === "restored" && !hasMergePlan(result) && !deferredStreams.has(result.stream),
    );
    printRemarks("Differences from the backup:", deferred, changesOf, total);
    printRemarks("Notes:", deferred, notesOf, total);
    printRemarks("Warnings:", [...reported, ...deferred], resultWarnings, total);
    if (!this.hasTotals) return;
    printRefusalHints(deferred);
    printSnapshotHolds(deferred);
    printText(totalsText(results));
  }
}

/** An error of a connection or a store does not say which of the streams has failed. */
function withStreamInError(result: StreamRestoreResult): StreamRestoreResult {
  if (result.status !== "failed" || result.error.context.stream === result.stream) return result;
  const { code, message, context } = result.error;
  const error = new RelightError(code, `${result.stream}: ${message}`, { context, hint: hintOf(result.error) });
  return { ...result, error };
}

function printBriefResult(result: StreamRestoreResult): void {
  switch (result.status) {
    case "restored": {
      const { stream, plan, done } = result;
      const headline = restoredHeadline(stream, done) + consumersText(plan, done);
      printText(sentenceLine([headline, ...safetyTexts(done), ...tailLines(plan.tail, true)]));
      for (const line of faultLines(done.outcome, `${stream}: `)) printText(`${line}\n`);
      return;
    }
    case "planned":
      printText(sentenceLine([planHeadline(result.plan), ...tailLines(result.plan.tail)]));
      return;
    case "refused":
      printMessage(`relight: ${result.error.message}\n`);
      return;
    default:
      printRestoreResult(result);
  }
}

const sentenceLine = (sentences: readonly string[]): string =>
  `${sentences.map((sentence) => sentence.replace(/\.$/, "")).join(". ")}\n`;

function consumersText({ expected }: RestorePlan, { outcome }: ExecutedRestore): string {
  const total = expected.consumers.length;
  if (total === 0) return "";
  const inexact = total - outcome.consumers.filter((consumer) => consumer.outcome === "exact").length;
  const exception = inexact > 0 ? ` (${groupDigits(inexact)} not at the backed-up position)` : "";
  return `, ${countText(total, "consumer")}${exception}`;
}

const safetyTexts = ({ safety, safetySnapshot }: ExecutedRestore): string[] => [
  ...(safety ? [`Safety backup: ${safety}`] : []),
  ...(safetySnapshot ? [`Safety snapshot: ${safetySnapshot}`] : []),
];

const changesOf = ({ status, plan }: StreamRestoreResult): readonly Remark[] =>
  status === "restored" || status === "planned" ? plan.changes : [];

function notesOf(result: StreamRestoreResult): readonly Remark[] {
  if (result.status === "planned") return redeliveryRemarks(result.plan.redeliveries);
  if (result.status !== "restored") return [];
  const { outcome } = result.done;
  return resolveRemarks(outcome.notes, codedRemarks(outcome));
}

function resultWarnings({ status, plan }: StreamRestoreResult): readonly Remark[] {
  if (!plan || status === "skipped" || status === "failed") return [];
  return warningsOf(plan);
}

function printRemarks(
  title: string,
  results: readonly StreamRestoreResult[],
  remarksOf: (result: StreamRestoreResult) => readonly Remark[],
  total: number,
): void {
  const all = results.flatMap((result) => remarksOf(result).map((remark) => ({ stream: result.stream, remark })));
  const remarks = selectRemarks(all, detailLevel());
  if (remarks.length === 0) return;
  if (total > 1) printText(remarksText(title, groupRemarks(remarks, { total })));
  else printText(`${title}\n${remarks.map(({ remark }) => `  ${remarkText(remark)}\n`).join("")}`);
}

/** Names the streams of a hint only if it does not apply to all that were refused. */
function printRefusalHints(results: readonly StreamRestoreResult[]): void {
  const refused = results.flatMap((result) => (result.status === "refused" ? result : []));
  const hints = refused.flatMap(({ stream, plan, error }) => {
    const own = plan?.refusals.length ? plan.refusals.map(({ hint }) => hint) : [error.hint];
    return [...new Set(own)].map((hint) => ({ stream, hint }));
  });
  for (const [hint, alike] of Map.groupBy(hints, ({ hint }) => hint)) {
    const scope = alike.length < refused.length ? `${shortCommaList(alike.map(({ stream }) => stream))}: ` : "";
    printMessage(`   hint: ${scope}${suggest(hint)}\n`);
  }
}

function printSnapshotHolds(results: readonly StreamRestoreResult[]): void {
  if (!results.some((result) => result.status === "restored" && result.done.safetySnapshot)) return;
  const days = String(safetyHoldDays);
  printText(
    suggest(
      hintWith`Safety snapshots are protected from deletion for ${days} days. To list them: ${inTarget(suggested`relight snapshots`)}\n`,
    ),
  );
}

/** "Streams: 28 restored, 1 skipped, 1 failed". */
function totalsText(results: readonly StreamRestoreResult[]): string {
  const labels = results.map(outcomeLabel);
  const counts = outcomeLabels.flatMap((label) => {
    const count = labels.filter((other) => other === label).length;
    return count > 0 ? `${groupDigits(count)} ${label}` : [];
  });
  const totals = `Streams: ${counts.join(", ")}`;
  const planned = results.flatMap((result) => (result.status === "planned" ? result : []));
  if (planned.length === 0) return `${totals}\n`;
  const isVerified = planned.every((result) => result.isVerified);
  return `${totals}. ${isVerified ? "The archives were verified" : "Message data was not verified"}. Nothing was changed.\n`;
}

const outcomeLabels = ["to create", "to replace", "to merge", "restored", "skipped", "failed"] as const;

function outcomeLabel(result: StreamRestoreResult): (typeof outcomeLabels)[number] {
  if (result.status === "refused") return "failed";
  if (result.status !== "planned") return result.status;
  if (hasMergePlan(result)) return "to merge";
  return result.plan.action === "replace" ? "to replace" : "to create";
}
