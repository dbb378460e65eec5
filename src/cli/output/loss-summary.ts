import { lossReportLines } from "../../restore/losses/loss-report-text.ts";
import { type CompleteCommand, type LossReport, plainReport } from "../../restore/plan/loss-report.ts";
import { lossReportJson, type WithLossReport } from "../../results/loss-report-json.ts";
import { printText, releaseText } from "./print-text.ts";
import { suggestFor } from "./suggest.ts";

/** Call it last. */
export function printLossSummary(report: LossReport | undefined, complete: CompleteCommand = suggestFor): void {
  if (!report) return;
  // Data that was not restored needs attention, even with --quiet.
  if (report.onlyInBackup.length > 0) releaseText();
  printText(`\n${lossReportLines(plainReport(report, complete)).join("\n")}\n`);
}

export const lossSummaryJson = (report: LossReport | undefined): WithLossReport => ({
  loss_report: report && lossReportJson(plainReport(report, suggestFor)),
});
