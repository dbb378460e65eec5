import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { inTarget, suggested } from "../../hints/shell-command.ts";
import { safetyHoldDays } from "../../repository/retention/holds.ts";
import type { StreamRestoreResult } from "../../restore/job/restore-result.ts";
import { orderResultLines } from "../../restore/merge/report/consumer-lines.ts";
import { foldedRemarks, manyMergesLines, manyMergesWarnings } from "../../restore/merge/report/many-merges.ts";
import { block, lineText, selectLines } from "../../restore/merge/report/plan-lines.ts";
import { faultLines } from "../../restore/plan/fault.ts";
import type { RestorePlan } from "../../restore/plan/restore-plan.ts";
import { countText, groupDigits } from "../../text/text.ts";
import { detailLevel } from "./detail-level.ts";
import { printText } from "./print-text.ts";
import { suggest } from "./suggest.ts";

const maxStreamLines = 30;

const restoredText = ({ merge }: RestorePlan): string =>
  merge ? `restored ${countText(merge.returning.messages, "message")}` : "restored";

/** One plan for the merges of many streams. */
export function printManyPlans(plans: readonly RestorePlan[]): void {
  const heading = `Plan for ${countText(plans.length, "stream")}:`;
  printText(block([heading, ...manyMergesLines(plans), ...manyMergesWarnings(plans)], detailLevel()));
}

/** The end of such a merge. Its failures were printed as they came. */
export function printManyResults(results: readonly StreamRestoreResult[]): void {
  const done = results.flatMap((one) => (one.status === "restored" ? one.done : []));
  const skipped = results.flatMap((one) => (one.status === "skipped" && one.plan ? one.plan : []));
  const messages = done.reduce((sum, { plan }) => sum + (plan.merge?.returning.messages ?? 0), 0);
  for (const { plan } of done.slice(0, maxStreamLines)) printText(`ok      ${plan.stream}: ${restoredText(plan)}\n`);
  if (done.length > maxStreamLines)
    printText(
      `        and ${countText(done.length - maxStreamLines, "more stream")} (use ${Flag.json} for the full list)\n`,
    );
  const unchanged = skipped.length > 0 ? ` (${groupDigits(skipped.length)} unchanged)` : "";
  printText(
    `Restored ${countText(messages, "message")} in ${groupDigits(done.length)} of ${countText(results.length, "stream")}${unchanged}.\n`,
  );
  const notes = foldedRemarks(
    done.map(({ plan: { stream, merge }, outcome }) => {
      // A rewound consumer is listed for each stream.
      const code = merge?.consumers.some(({ goesBack }) => goesBack) ? undefined : "order";
      const order = orderResultLines(merge?.consumers ?? []).map((text) => ({ text, code: code ?? text }));
      return [stream, [...order, ...outcome.notes], outcome];
    }),
  );
  // The plan shows only the streams that change, so the warnings about the others appear here.
  for (const line of selectLines(manyMergesWarnings(skipped), detailLevel())) printText(`  ${lineText(line)}\n`);
  for (const note of notes) printText(`  note: ${suggest(note)}\n`);
  for (const { plan, outcome } of done)
    printText(
      faultLines(outcome, `${plan.stream}: `)
        .map((line) => `  ${line}\n`)
        .join(""),
    );
  for (const { plan, safety } of done)
    if (safety) printText(`  Saved the previous state of ${plan.stream} in ${safety}\n`);
  if (done.some(({ safetySnapshot }) => safetySnapshot))
    printText(
      suggest(
        hintWith`  Saved the previous state of these streams in safety snapshots, which are kept for ${String(safetyHoldDays)} days. To list them: ${inTarget(suggested`relight snapshots`)}\n`,
      ),
    );
}
