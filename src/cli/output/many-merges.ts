import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { safetyHoldDays } from "../../repository/retention/holds.ts";
import type { StreamRestoreResult } from "../../restore/job/restore-result.ts";
import { orderResultLines } from "../../restore/merge/report/consumer-lines.ts";
import { foldedRemarks, manyMergesLines, manyMergesWarnings } from "../../restore/merge/report/many-merges.ts";
import { faultLines } from "../../restore/plan/fault.ts";
import type { RestorePlan } from "../../restore/plan/restore-plan.ts";
import { countText } from "../../text/text.ts";
import { printText } from "./print-text.ts";
import { suggest } from "./suggest.ts";

/** One plan for the merges of many streams. */
export function printManyPlans(plans: readonly RestorePlan[]): void {
  const lines = [...manyMergesLines(plans), ...manyMergesWarnings(plans).map((text) => `warning: ${text}`)];
  printText(`The plan for ${countText(plans.length, "stream")}:\n${lines.map((line) => `  ${line}\n`).join("")}`);
}

/** The end of such a merge. Its failures were printed as they came. */
export function printManyResults(results: readonly StreamRestoreResult[]): void {
  const done = results.flatMap((one) => (one.status === "restored" ? one.done : []));
  const skipped = results.flatMap((one) => (one.status === "skipped" && one.plan ? one.plan : []));
  const messages = done.reduce((sum, { plan }) => sum + (plan.merge?.returning.messages ?? 0), 0);
  printText(
    `Done with ${done.length} of ${countText(results.length, "stream")}: ${countText(messages, "message")} came back.\n`,
  );
  if (skipped.length > 0) printText(`  Left as they are: ${countText(skipped.length, "stream")}.\n`);
  const notes = done.flatMap(({ plan: { stream, merge }, outcome }) =>
    [...orderResultLines(merge?.consumers ?? []), ...outcome.notes].map((text) => ({ stream, text })),
  );
  for (const note of [...manyMergesWarnings(skipped), ...foldedRemarks(notes)]) printText(`  note: ${note}\n`);
  for (const { plan, outcome } of done)
    printText(
      faultLines(outcome, `${plan.stream}: `)
        .map((line) => `  ${line}\n`)
        .join(""),
    );
  for (const { safety } of done) if (safety) printText(`  A stream as it was is in ${safety}\n`);
  if (done.some(({ safetySnapshot }) => safetySnapshot))
    printText(
      suggest(
        hintWith`  The previous states are kept for ${String(safetyHoldDays)} days, in held snapshots: ${suggested`relight snapshots`}\n`,
      ),
    );
}
