import { nowhere, withWhereabouts } from "../../../hints/suggested-commands.ts";
import { lossReportParts } from "../../../restore/losses/loss-report-text.ts";
import { type LossReport, plainReport } from "../../../restore/plan/loss-report.ts";
import type { RunningJob } from "./jobs.ts";

/** Ends a job with the summary of the commands, also if the job then fails. `flagsOf` gets the account of a stream. */
export function showSummary(
  job: RunningJob,
  report: LossReport,
  repository: readonly string[],
  flagsOf: (account: string | undefined) => readonly string[],
): void {
  const plain = plainReport(report, (command, account) =>
    withWhereabouts([command], { ...nowhere, repository, connection: flagsOf(account) }),
  );
  job.show({ summary: lossReportParts(plain) });
}
