import type { BackupPlan } from "../../backup/repository/plan-backup.ts";
import type { ExitCode } from "../../errors.ts";
import { exitCodeOfRun } from "../../results/exit-code-of.ts";
import { runResultJson } from "../../results/repository-json.ts";
import { summaryJson } from "../../results/summary-json.ts";
import { countText, groupDigits } from "../../text.ts";
import { printJson } from "../run-command.ts";
import { printText } from "./print-text.ts";
import { printUnreleasedLosses } from "./stream-entries.ts";

interface Named {
  readonly account: string;
  readonly stream: string;
}

interface PlanFlags {
  readonly json?: boolean;
  readonly failUntilReleased?: boolean;
  readonly repository?: string | undefined;
}

/** Prints what a backup would do; returns the exit code that it would have. */
export function printBackupPlan(
  plan: BackupPlan,
  nameOf: (stream: Named) => string,
  { json, failUntilReleased, repository }: PlanFlags,
): ExitCode {
  const { results, unexpected, failedAccounts, losses } = plan;
  const exitCode = exitCodeOfRun({ ...plan, hasLoss: Boolean(failUntilReleased) && losses.length > 0 });
  if (json) {
    for (const one of results) printJson({ type: "result", ...runResultJson(one) });
    printJson(summaryJson("backup", exitCode, { dry_run: true, streams: results.map(runResultJson), unexpected }));
    return exitCode;
  }
  for (const one of results) {
    if (one.status === "failed") printText(`FAILED  ${nameOf(one)}: ${one.error.message}\n`);
    else if (one.how === "whole") printText(`all     ${nameOf(one)}: ${countText(one.newMessages, "message")}\n`);
    else if (one.how === "continued") {
      const messages = one.newMessages === 0 ? "no messages" : `about ${countText(one.newMessages, "message")}`;
      printText(`new     ${nameOf(one)}: ${messages}\n`);
    }
  }
  for (const { account, error } of failedAccounts) printText(`FAILED  ${account}: ${error.message}\n`);
  for (const one of unexpected) printText(`NOTE    ${nameOf(one)}: ${one.text}\n`);
  printUnreleasedLosses(losses, repository);
  const planned = results.filter(({ status }) => status === "planned");
  const unchanged = planned.filter((one) => one.status === "planned" && one.how === "unchanged").length;
  printText(
    `Would back up ${countText(planned.length, "stream")}, ${groupDigits(unchanged)} unchanged. Nothing was stored.\n`,
  );
  return exitCode;
}
