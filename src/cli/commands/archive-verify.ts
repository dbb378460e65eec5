import type { Command } from "commander";
import type { ArchiveVerdict } from "../../archive/read/verify-archive.ts";
import type { StoredStream } from "../../archive/read-backup.ts";
import { ExitCode } from "../../errors.ts";
import { sequenceRangeText } from "../../formats/sequence-text.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { archiveVerdictJson } from "../../results/archive-json.ts";
import { countText } from "../../text/text.ts";
import { jsonOption, progressOption } from "../options/shared-options.ts";
import { readingProgress } from "../output/edit-report.ts";
import { printJson, printMessage, printSummary, printText } from "../output/print-text.ts";
import { salvageLines } from "../output/salvage-lines.ts";
import { performCommand } from "../perform-command.ts";

type Counts = { readonly backups: number; readonly damaged: number };
type Verdict = { readonly source: StoredStream; readonly verdict: ArchiveVerdict };

export function registerArchiveVerify(parent: Command): void {
  const command = parent
    .command("verify <backup>")
    .summary("verify backup directories offline")
    .description(
      "Reads each archive in full, verifies its checksums and compares it with its manifest. For object stores, it also\n" +
        "verifies each object's digest. It accepts stream and account backups. For a damaged backup, it reports the\n" +
        "readable messages and the lost sequence numbers.",
    )
    .addOption(progressOption())
    .addOption(jsonOption("print one JSON line per backup, then a summary"))
    .addHelpText(
      "after",
      "\nExamples:\n  relight archive verify ./orders\n  relight archive verify ./all --json\n" +
        "\nExit codes: 0 all backups are intact, 1 a backup cannot be read, 13 a backup is damaged, 130 cancelled.\n",
    )
    .action((path: string) =>
      performCommand<Counts, Verdict>(command, {
        call: async ({ signal, onEvent, showProgress }) => {
          const { findBackupsIn, verifyBackup } = await import("../../archive/verify-backups.ts");
          const { backups, notes } = await findBackupsIn(path);
          for (const note of notes) printMessage(`${note}\n`);
          const progress = showProgress();
          let damaged = 0;
          for (const backup of backups) {
            const verdict = await verifyBackup(
              { signal, onEvent: ({ stored, bytes }) => readingProgress(progress, stored)(bytes) },
              backup,
            );
            if (!verdict.sound) damaged++;
            onEvent({ source: backup.source, verdict });
          }
          return { backups: backups.length, damaged };
        },
        exitCode: ({ damaged }) => (damaged > 0 ? ExitCode.damaged : ExitCode.ok),
        renderer: {
          eventText: ({ source, verdict }) => printText(renderVerdict(source, verdict)),
          eventJson: ({ source, verdict }) => printJson(archiveVerdictJson(source, verdict)),
          json: (counts, exitCode) => printSummary("archive verify", exitCode, counts),
        },
      }),
    );
}

function renderVerdict(source: StoredStream, { sound, findings, report, readable, hashed }: ArchiveVerdict): string {
  const name = source.stream || (report?.stream?.name ?? source.path);
  const lines: string[] = [];
  if (report) {
    const { live, lastSequence, consumers, format } = report;
    const empty = lastSequence > 0 ? `, last sequence ${lastSequence}` : "";
    const range = live.messages > 0 ? sequencesText(live) : empty;
    lines.push(
      `${sound ? "✓" : "✗"} ${name}: ${countText(live.messages, "message")}${range}, ${countText(consumers.length, "consumer")} (${format} archive)`,
    );
    if (sound && hashed) lines.push("  matches the manifest (SHA-256 verified)");
  } else lines.push(`✗ ${name}: damaged`);
  for (const { severity, message } of findings) lines.push(`  ${severity === "fatal" ? "✗" : "•"} ${message}`);
  if (readable) {
    const { live, consumers } = readable.report;
    const range = live.messages > 0 ? sequencesText(live) : "";
    lines.push(
      `  still readable: ${countText(live.messages, "message")}${range}, ${countText(consumers.length, "consumer")}`,
      ...salvageLines(readable.salvage).map((line) => `  • ${line}`),
    );
    if (live.messages > 0) {
      lines.push(
        `  To recover the readable part: ${shellCommand`relight archive convert ${source.path} OUT --salvage`}`,
      );
    }
  }
  return `${lines.join("\n")}\n`;
}

function sequencesText(live: { readonly firstSequence: number; readonly lastSequence: number }): string {
  return `, ${sequenceRangeText(live.firstSequence, live.lastSequence)}`;
}
