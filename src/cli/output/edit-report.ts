import type { ConvertedStream } from "../../archive/edit/convert-account.ts";
import type { EditResult } from "../../archive/edit/edit-archive.ts";
import type { StoredStream } from "../../archive/read-backup.ts";
import { ExitCode, RelightError } from "../../errors.ts";
import type { DropReason } from "../../formats/directory/manifest.ts";
import type { SalvageReport } from "../../formats/salvage/salvage-report.ts";
import type { ExtractReport } from "../../restore/extract/extract-archive.ts";
import type { ExtractedStream } from "../../restore/extract/extract-streams.ts";
import { convertedStreamJson, editResultJson, extractedStreamJson } from "../../results/edit-result-json.ts";
import { exitCodeOf } from "../../results/exit-code-of.ts";
import { isIncomplete, salvageJson } from "../../results/salvage-json.ts";
import { countText, formatBytes, groupDigits } from "../../text/text.ts";
import { printJson, printSummary, printText, reportError } from "./print-text.ts";
import type { ProgressLine } from "./progress-line.ts";

const reasons: Readonly<Record<DropReason, string>> = {
  sequence: "by sequence",
  time: "by time",
  subject: "by subject",
  header: "by header",
  payload: "by payload",
  "per-subject": "as older than the newest of their subjects",
  "key-removed": "as older values or removed keys",
};

/** Shows how much of a backup has been read. */
export function readingProgress(
  progress: ProgressLine,
  { stream, archiveBytes }: StoredStream,
): (bytes: number) => void {
  return (bytes) =>
    progress.update({ label: stream, phase: "reading", done: Math.min(bytes, archiveBytes), total: archiveBytes });
}

export interface PrintEditOptions {
  /** The command's name in the JSON summary. */
  readonly command: "archive edit" | "archive convert";
  /** The stream that the backup was made of. */
  readonly source: string;
  /** How a damaged source was read. */
  readonly salvage: SalvageReport | undefined;
  readonly json: boolean;
}

/** Prints the result of `archive edit` or `archive convert`; returns the exit code. */
export function printEdit(result: EditResult, { command, source, salvage, json }: PrintEditOptions): ExitCode {
  const exitCode = salvage && isIncomplete(salvage) ? ExitCode.incomplete : ExitCode.ok;
  if (json) {
    printSummary(command, exitCode, {
      ok: true,
      ...editResultJson(result, source),
      salvage: salvage && salvageJson(salvage),
    });
  } else printText(renderEdit(result, source));
  return exitCode;
}

function renderEdit({ report, plan, directory, keyFile, notes }: EditResult, source: string): string {
  const { messages, lastSequence, lastMessage, consumers } = report;
  const range = `, sequences ${report.firstSequence} to ${lastMessage}, ${formatBytes(report.bytes)}`;
  const lines = [
    `${directory === undefined ? "Would keep" : "Kept"} ${groupDigits(messages)} of ` +
      `${countText(report.sourceMessages, "message")} of stream "${source}"${messages > 0 ? range : ""}` +
      (lastSequence > lastMessage ? `; the stream continues after sequence ${lastSequence}` : ""),
  ];
  for (const [reason, count] of Object.entries(report.dropped)) {
    lines.push(`  ${groupDigits(count)} dropped ${reasons[reason as DropReason]}`);
  }
  lines.push(`${countText(consumers.length, "consumer")}${consumers.length > 0 ? `: ${consumers.join(", ")}` : ""}`);
  if (notes.length > 0) lines.push("Notes:", ...notes.map((note) => `  ${note}`));
  if (keyFile) lines.push(`The replaced names are in ${keyFile}: keep it secret, and apart from the backup`);
  lines.push(
    directory === undefined
      ? "Nothing was written"
      : `Stream "${plan.config.name}" is in ${directory}, as a ${plan.format} archive, read back and proven`,
  );
  return `${lines.join("\n")}\n`;
}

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
