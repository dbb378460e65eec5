import type { DrillReport } from "../drill/cluster/drill-report.ts";
import { ExitCode } from "../errors.ts";
import { summaryJson } from "./summary-json.ts";

/** What a drill lost and got back. */
export function drillReportJson({ passed, version, steps, streams, ...rest }: DrillReport): object {
  const exitCode = passed ? ExitCode.ok : ExitCode.drillFailed;
  return summaryJson("drill cluster", exitCode, { server_version: version, ...rest, steps, streams });
}
