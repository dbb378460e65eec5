import type { Command } from "commander";
import type { ArchiveVerdict } from "../../archive/read/verify-archive.ts";
import type { StoredStream } from "../../archive/read-backup.ts";
import { ExitCode, isRelightError, type RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { archiveVerdictJson } from "../../results/archive-json.ts";
import { countText } from "../../text/text.ts";
import { readingProgress } from "../output/edit-report.ts";
import { printJson, printMessage, printSummary, printText } from "../output/print-text.ts";
import type { ProgressLine } from "../output/progress-line.ts";
import { salvageLines } from "../output/salvage-lines.ts";
import { type ProgressFlags, runCommand, showProgress } from "../run-command.ts";

export function registerArchiveVerify(parent: Command): void {
  const command = parent
    .command("verify <backup>")
    .summary("prove backups without a server")
    .description(
      "Decodes archives to their end, verifies every checksum in them, and compares them with their manifests. In object stores it\n" +
        "also verifies the digest of each object. It takes the backup of a stream or of an account, in either layout. For a damaged\n" +
        "backup it says what can still be read and which sequences are lost.",
    )
    .option("--no-progress", "log lines instead of a progress bar")
    .option("--json", "JSON lines on stdout: one for each backup, then a summary")
    .addHelpText(
      "after",
      "\nExamples:\n  relight archive verify ./orders\n  relight archive verify ./all --json\n" +
        "\nExit codes: 0 all sound, 13 one is damaged, 1 it cannot be read, 130 cancelled.\n",
    )
    .action(async (path: string, flags: ProgressFlags) => {
      await runCommand(command, {}, async ({ signal }) => {
        let damaged = 0;
        const backups = await backupsIn(path);
        using progress = showProgress(flags);
        for (const { source, error } of backups) {
          const verdict = error ? unreadable(error) : await verify(source, signal, progress);
          progress.clear();
          if (!verdict.sound) damaged++;
          if (flags.json) printJson(archiveVerdictJson(source, verdict));
          else printText(renderVerdict(source, verdict));
        }
        const exitCode = damaged > 0 ? ExitCode.damaged : ExitCode.ok;
        if (flags.json) printSummary("archive verify", exitCode, { backups: backups.length, damaged });
        return exitCode;
      });
    });
}

interface Backup {
  readonly source: StoredStream;
  /** Why it cannot be opened. */
  readonly error?: RelightError;
}

/** The backups in a path: one stream's, or all of an account's, with those that cannot be opened. */
async function backupsIn(path: string): Promise<readonly Backup[]> {
  const { readAccountDirectory } = await import("../../archive/edit/read-account-directory.ts");
  const { readBackup } = await import("../../archive/read-backup.ts");
  const account = await readAccountDirectory(path, { damaged: true });
  if (!account) return (await readBackup(path, { damaged: true })).map((source) => ({ source }));
  for (const note of account.notes) printMessage(`${note}\n`);
  return [
    ...account.streams.map(({ stored: source }) => ({ source })),
    ...account.failures.map(({ path: bad, error }) => ({ source: unknownBackup(bad), error })),
  ];
}

/** Stands for a backup of which only the path is known. */
function unknownBackup(path: string): StoredStream {
  return { stream: "", path, archive: path, archiveBytes: 0, container: "s2", config: undefined, manifest: undefined };
}

function unreadable({ message }: RelightError): ArchiveVerdict {
  const findings = [{ severity: "fatal", message }] as const;
  return { sound: false, findings, report: undefined, readable: undefined, hashed: false };
}

async function verify(source: StoredStream, signal: AbortSignal, progress: ProgressLine): Promise<ArchiveVerdict> {
  const { verifyArchive } = await import("../../archive/read/verify-archive.ts");
  const { openArchive } = await import("../../archive/open-archive.ts");
  try {
    await using opened = await openArchive(source);
    return await verifyArchive(opened.stored, signal, readingProgress(progress, opened.stored));
  } catch (error) {
    // A .tgz that cannot be unpacked.
    if (isRelightError(error, "ARCHIVE_DAMAGED", "BACKUP_INVALID")) return unreadable(error);
    throw error;
  }
}

function renderVerdict(source: StoredStream, { sound, findings, report, readable, hashed }: ArchiveVerdict): string {
  const name = source.stream || (report?.stream?.name ?? source.path);
  const lines: string[] = [];
  if (report) {
    const { live, lastSequence, consumers, format } = report;
    const empty = lastSequence > 0 ? `, continues after sequence ${lastSequence}` : "";
    const range = live.messages > 0 ? sequencesText(live) : empty;
    lines.push(
      `${sound ? "✓" : "✗"} ${name}: ${countText(live.messages, "message")}${range}, ${countText(consumers.length, "consumer")}, ${format}`,
    );
    if (sound && hashed) lines.push("  equal to its manifest, including the SHA-256");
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
        `  To back up the readable part: ${shellCommand`relight archive convert ${source.path} OUT --salvage`}`,
      );
    }
  }
  return `${lines.join("\n")}\n`;
}

function sequencesText(live: { readonly firstSequence: number; readonly lastSequence: number }): string {
  return `, sequences ${live.firstSequence} to ${live.lastSequence}`;
}
