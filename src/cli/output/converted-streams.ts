import type { ConvertedStream } from "../../archive/edit/convert-account.ts";
import { ExitCode, RelightError } from "../../errors.ts";
import { convertedStreamJson } from "../../results/edit-result-json.ts";
import { exitCodeOf } from "../../results/exit-code-of.ts";
import { isIncomplete } from "../../results/salvage-json.ts";
import { countText } from "../../text.ts";
import { printJson, printSummary } from "../run-command.ts";
import { printText, reportError } from "./print-text.ts";

/** Prints one converted stream of an account's backup. */
export function printConverted(converted: ConvertedStream, json: boolean): void {
  if (json) printJson({ type: "result", ...convertedStreamJson(converted) });
  else if (converted.status === "failed") {
    const { code, message, hint } = converted.error;
    reportError(new RelightError(code, `${converted.stream}: ${message}`, { hint }));
  } else {
    const { report, plan, directory, notes } = converted.result;
    const dropped = report.sourceMessages - report.messages;
    printText(
      `✓ ${plan.config.name}: ${countText(report.messages, "message")}${dropped > 0 ? ` of ${report.sourceMessages}` : ""}, ` +
        `${countText(report.consumers.length, "consumer")}, ${plan.format}${directory === undefined ? "" : `, in ${directory}`}\n` +
        notes.map((note) => `  • ${note}\n`).join(""),
    );
  }
}

/** Prints the summary; returns the exit code. */
export function printConvertedSummary(
  results: readonly ConvertedStream[],
  notes: readonly string[],
  { json, dryRun }: { readonly json: boolean; readonly dryRun: boolean },
): ExitCode {
  const errors = results.flatMap((one) => (one.status === "failed" ? [one.error] : []));
  const isSalvaged = results.some((one) => one.status === "converted" && one.salvage && isIncomplete(one.salvage));
  const failed = exitCodeOf(errors, results.length);
  const code = failed === ExitCode.ok && isSalvaged ? ExitCode.incomplete : failed;
  if (json) {
    const ok = failed === ExitCode.ok;
    printSummary("archive convert", code, { ok, streams: results.map(convertedStreamJson), notes });
    return code;
  }
  const total = countText(results.length, "stream");
  const converted = `${results.length - errors.length} of ${total} ${dryRun ? "would be converted" : "converted"}`;
  printText(
    `${converted}${errors.length > 0 ? `, ${errors.length} FAILED` : ""}\n${dryRun ? "Nothing was written\n" : ""}`,
  );
  return code;
}
