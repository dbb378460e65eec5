import type { ConvertedStream } from "../../archive/edit/convert-account.ts";
import type { EditResult } from "../../archive/edit/edit-archive.ts";
import type { StoredStream } from "../../archive/read-backup.ts";
import { RelightError } from "../../errors.ts";
import type { ExtractReport } from "../../extract/extract-archive.ts";
import type { ExtractedStream } from "../../extract/extract-streams.ts";
import type { DropReason } from "../../formats/directory/manifest.ts";
import type { SalvageReport } from "../../formats/salvage/salvage-report.ts";
import { sequenceRangeText } from "../../formats/sequence-text.ts";
import { convertedStreamJson, editResultJson, extractedStreamJson } from "../../results/edit-result-json.ts";
import { resultErrors } from "../../results/exit-code-of.ts";
import { salvageJson } from "../../results/salvage-json.ts";
import { countText, formatBytes, groupDigits } from "../../text/text.ts";
import { printJson, printSummary, printText, reportError } from "./print-text.ts";
import type { ProgressLine } from "./progress-line.ts";
import type { Renderer } from "./renderer.ts";

const reasons: Readonly<Record<DropReason, string>> = {
  sequence: "by sequence",
  time: "by time",
  subject: "by subject",
  header: "by header",
  payload: "by payload",
  "per-subject": "by the per-subject limit",
  "key-removed": "as superseded values or deleted keys",
};

/** Shows how much of a backup has been read. */
export function readingProgress(
  progress: ProgressLine,
  { stream, archiveBytes }: StoredStream,
): (bytes: number) => void {
  return (bytes) =>
    progress.update({ label: stream, phase: "reading", done: Math.min(bytes, archiveBytes), total: archiveBytes });
}

/** The result of `archive edit` or `archive convert` for one stream. */
export interface EditedBackup {
  readonly result: EditResult;
  /** The stream that the backup was made of. */
  readonly source: string;
  /** How a damaged source was read. */
  readonly salvage: SalvageReport | undefined;
}

export const editRenderer = (
  command: "archive edit" | "archive convert",
): Required<Pick<Renderer<EditedBackup>, "text" | "json">> => ({
  text: (edited) => printText(renderEdit(edited)),
  json: ({ result, source, salvage }, exitCode) =>
    printSummary(command, exitCode, {
      ok: true,
      ...editResultJson(result, source),
      salvage: salvage && salvageJson(salvage),
    }),
});

/** An edit counts only what the salvage could read, so its total excludes the lost messages. */
function salvageLossText({ lost, lostIsExact, openEnd }: SalvageReport): string | undefined {
  if (openEnd) return "an unknown number lost to damage";
  if (lost.count === 0) return undefined;
  return `${lostIsExact ? "" : "up to "}${groupDigits(lost.count)} lost to damage`;
}

function renderEdit({ result, source, salvage }: EditedBackup): string {
  const { report, plan, directory, keyFile, notes } = result;
  const loss = salvage && salvageLossText(salvage);
  const total = countText(report.sourceMessages, loss ? "readable message" : "message");
  const { messages, lastSequence, lastMessage, consumers } = report;
  const range = ` (${sequenceRangeText(report.firstSequence, lastMessage)}, ${formatBytes(report.bytes)})`;
  const lines = [
    `${directory === undefined ? "Would keep" : "Kept"} ${groupDigits(messages)} of ` +
      `${total}${source === "" ? "" : ` from stream "${source}"`}${messages > 0 ? range : ""}` +
      (lastSequence > lastMessage ? `. The stream's last sequence is ${lastSequence}` : ""),
  ];
  if (loss) lines.push(`  ${loss}`);
  for (const [reason, count] of Object.entries(report.dropped)) {
    lines.push(`  ${groupDigits(count)} dropped ${reasons[reason as DropReason]}`);
  }
  lines.push(`${countText(consumers.length, "consumer")}${consumers.length > 0 ? `: ${consumers.join(", ")}` : ""}`);
  if (notes.length > 0) lines.push("Notes:", ...notes.map((note) => `  ${note}`));
  if (keyFile)
    lines.push(`The original names are in ${keyFile}. Keep this file secret, and store it separately from the backup.`);
  lines.push(
    directory === undefined
      ? "Nothing was written"
      : `Wrote and verified stream "${plan.config.name}" in ${directory} (${plan.format} archive)`,
  );
  return `${lines.join("\n")}\n`;
}

/** Prints one converted stream of an account's backup. */
function printConverted(converted: ConvertedStream): void {
  if (converted.status === "failed") {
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

/** A backup is of one stream, or of an account. */
export type Converted =
  EditedBackup | { readonly streams: readonly ConvertedStream[]; readonly notes: readonly string[] };

export function convertRenderer(dryRun: boolean): Renderer<Converted, ConvertedStream> {
  const single = editRenderer("archive convert");
  return {
    eventText: printConverted,
    eventJson: (converted) => printJson({ type: "result", ...convertedStreamJson(converted) }),
    text: (converted) => {
      if (!("streams" in converted)) return single.text(converted);
      const { length } = converted.streams;
      const failed = resultErrors(converted.streams).length;
      const done = `${length - failed} of ${countText(length, "stream")} ${dryRun ? "would be converted" : "converted"}`;
      return printText(`${done}${failed > 0 ? `, ${failed} FAILED` : ""}\n${dryRun ? "Nothing was written\n" : ""}`);
    },
    json: (converted, exitCode) => {
      if (!("streams" in converted)) return single.json(converted, exitCode);
      const { streams, notes } = converted;
      const ok = resultErrors(streams).length === 0;
      return printSummary("archive convert", exitCode, { ok, streams: streams.map(convertedStreamJson), notes });
    },
  };
}

/** One extracted stream as text, or with `--dry-run` what would be extracted. */
function renderExtracted(report: ExtractReport, salvaged: boolean): string {
  const { status, stream, account, path, messages, firstSequence, lastSequence, consumers, bytes = 0 } = report;
  const content =
    countText(messages, "message") +
    (messages > 0 ? `, ${sequenceRangeText(firstSequence, lastSequence)}` : "") +
    `, ${countText(consumers.length, "consumer")}`;
  const lines =
    status === "planned"
      ? [`Stream "${stream}" would be extracted into account ${account}: ${content}`, `Path: ${path}`]
      : [`Extracted stream "${stream}" into account ${account}: ${content}`, `${formatBytes(bytes)} in ${path}`];
  const proven = salvaged ? "The readable part of the archive was verified" : "The archive was verified";
  lines.push(
    ...report.changes.map((change) => `  change: ${change}`),
    ...report.notes.map((note) => `  note: ${note}`),
    status === "planned" ? `${proven}. Nothing was changed.` : "The server will load the stream on startup.",
  );
  return `${lines.join("\n")}\n`;
}

/** Prints one extracted stream of an account's backup. */
function printExtracted(extracted: ExtractedStream): void {
  if (extracted.status === "failed") {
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

/** A backup is of one stream, or of an account. */
export type Extracted =
  | { readonly report: ExtractReport; readonly salvage: SalvageReport | undefined }
  | { readonly streams: readonly ExtractedStream[] };

export const extractRenderer = (dryRun: boolean): Renderer<Extracted, ExtractedStream> => ({
  eventText: printExtracted,
  eventJson: (extracted) => printJson({ type: "result", ...extractedStreamJson(extracted) }),
  text: (extracted) =>
    printText(
      "streams" in extracted
        ? renderExtractedCount(extracted.streams, dryRun)
        : renderExtracted(extracted.report, extracted.salvage !== undefined),
    ),
  json: (extracted, exitCode) =>
    printSummary(
      "archive extract",
      exitCode,
      "streams" in extracted
        ? { streams: extracted.streams.map(extractedStreamJson) }
        : { ok: true, ...extracted.report, salvage: extracted.salvage && salvageJson(extracted.salvage) },
    ),
});

function renderExtractedCount(streams: readonly ExtractedStream[], dryRun: boolean): string {
  const errors = resultErrors(streams);
  const good = streams.length - errors.length;
  const failed = errors.length > 0 ? `, ${errors.length} FAILED` : "";
  const count = `${good} of ${countText(streams.length, "stream")}`;
  if (dryRun) return `${count} would be extracted${failed}\nNothing was changed.\n`;
  return `${count} extracted${failed}\n${good > 0 ? "The server will load the streams on startup.\n" : ""}`;
}
