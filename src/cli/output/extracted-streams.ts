import { type ExitCode, RelightError } from "../../errors.ts";
import type { ExtractReport } from "../../restore/extract/extract-archive.ts";
import type { ExtractedStream } from "../../restore/extract/extract-streams.ts";
import { extractedStreamJson } from "../../results/edit-result-json.ts";
import { exitCodeOf } from "../../results/exit-code-of.ts";
import { countText, formatBytes } from "../../text.ts";
import { printJson, printSummary, printText, reportError } from "./print-text.ts";

/** One extracted stream as text, or with `--dry-run` what would be extracted. */
export function renderExtracted(report: ExtractReport, salvaged: boolean): string {
  const { status, stream, account, path, messages, firstSequence, lastSequence, consumers, bytes = 0 } = report;
  const content =
    countText(messages, "message") +
    (messages > 0 ? `, sequences ${firstSequence} to ${lastSequence}` : "") +
    `, ${countText(consumers.length, "consumer")}`;
  const lines =
    status === "planned"
      ? [`Stream "${stream}" would be extracted into account ${account}: ${content}`, `It would be in ${path}`]
      : [`Extracted stream "${stream}" into account ${account}: ${content}`, `${formatBytes(bytes)} in ${path}`];
  const proven = salvaged ? "The readable part of the archive is proven" : "The archive is whole";
  lines.push(
    ...report.changes.map((change) => `  change: ${change}`),
    ...report.notes.map((note) => `  note: ${note}`),
    status === "planned" ? `${proven}. Nothing was changed.` : "A server that starts on this store loads the stream.",
  );
  return `${lines.join("\n")}\n`;
}

/** Prints one extracted stream of an account's backup. */
export function printExtracted(extracted: ExtractedStream, json: boolean): void {
  if (json) printJson({ type: "result", ...extractedStreamJson(extracted) });
  else if (extracted.status === "failed") {
    const { code, message, hint } = extracted.error;
    reportError(new RelightError(code, `${extracted.stream}: ${message}`, { hint }));
  } else {
    const { stream, messages, consumers, path, changes, notes } = extracted.report;
    printText(
      `✓ ${stream}: ${countText(messages, "message")}, ${countText(consumers.length, "consumer")}, in ${path}\n` +
        [...changes, ...notes].map((line) => `  • ${line}\n`).join(""),
    );
  }
}

/** Prints the summary; returns the exit code. */
export function printExtractedSummary(results: readonly ExtractedStream[], dryRun: boolean, json: boolean): ExitCode {
  const errors = results.flatMap((one) => (one.status === "failed" ? [one.error] : []));
  const code = exitCodeOf(errors, results.length);
  if (json) return printSummary("archive extract", code, { streams: results.map(extractedStreamJson) });
  const good = results.length - errors.length;
  const failed = errors.length > 0 ? `, ${errors.length} FAILED` : "";
  printText(
    `${good} of ${countText(results.length, "stream")} ${dryRun ? "would be extracted" : "extracted"}${failed}\n` +
      (dryRun ? "Nothing was changed.\n" : good > 0 ? "A server that starts on this store loads them.\n" : ""),
  );
  return code;
}
