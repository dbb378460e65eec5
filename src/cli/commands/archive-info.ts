import { readFile } from "node:fs/promises";
import type { Command } from "commander";
import { ExitCode, RelightError } from "../../errors.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { archiveOverviewJson } from "../../results/archive-json.ts";
import { visibleText } from "../../text/visible-text.ts";
import { readOneBackup } from "../open-one-backup.ts";
import { renderOverview } from "../output/archive-overview.ts";
import { readingProgress } from "../output/edit-report.ts";
import { printJson, printMessage, printText, writeEach } from "../output/print-text.ts";
import { runCommand, showProgress } from "../run-command.ts";

export function registerArchiveInfo(parent: Command): void {
  const command = parent
    .command("info <backup>")
    .summary("show what a backup contains")
    .description(
      "Reads a stream's backup to its end, and shows its configuration, counts, times, subjects, gaps and consumers.",
    )
    .option("--subjects", "list every subject, not only the largest")
    .option("--no-progress", "log lines instead of a progress bar")
    .option("-j, --json", "one JSON document on stdout")
    .addHelpText(
      "after",
      "\nExamples:\n  relight archive info ./orders\n  relight archive info ./stream_ORDERS.tgz --subjects\n",
    )
    .action(async (path: string, flags: { subjects?: boolean; json?: boolean; progress: boolean }) => {
      await runCommand(command, {}, async ({ signal }) => {
        const { archiveOverview } = await import("../../archive/read/archive-overview.ts");
        const { openArchive } = await import("../../archive/open-archive.ts");
        const source = await readOneBackup(path);
        await using opened = await openArchive(source);
        const { stored } = opened;
        using progress = showProgress(flags);
        const overview = await archiveOverview(stored, signal, readingProgress(progress, stored));
        progress.clear();
        const config = (stored.config ?? overview.report.stream?.config ?? { name: stored.stream }) as StreamConfig;
        if (flags.json) await writeEach(archiveOverviewJson(source, config, overview));
        else
          printText(renderOverview({ ...stored, archive: source.archive }, config, overview, flags.subjects ?? false));
        return ExitCode.ok;
      });
    });
}

export function registerArchiveLookup(parent: Command): void {
  const command = parent
    .command("lookup <keyfile> <values...>")
    .summary("show the original names of an obfuscated backup")
    .description("Looks up values of an obfuscated backup in its key file: names as a whole, subjects token by token.")
    .option("--json", "one JSON document on stdout")
    .addHelpText("after", "\nExamples:\n  relight archive lookup ./for-support.keys.json 0k3l9c2vq0h1s5ab\n")
    .action(async (keyFile: string, values: readonly string[], flags: { json?: boolean }) => {
      await runCommand(command, {}, async () => {
        const { keyFileHint, Obfuscator } = await import("../../formats/edit/obfuscator.ts");
        const { savedText } = await import("../../formats/json/read-edited-json.ts");
        const bytes = await readFile(keyFile).catch((error: unknown) => {
          throw new RelightError("BACKUP_NOT_FOUND", `the key file ${keyFile} cannot be read`, {
            cause: error,
            hint: keyFileHint,
          });
        });
        const keys = Obfuscator.fromKeyFile(savedText(bytes, { name: keyFile, code: "BACKUP_INVALID" }), keyFile);
        const found = values.map((value) => ({ value, original: keys.reveal(value) }));
        if (flags.json) printJson(found);
        else for (const { value, original } of found) process.stdout.write(`${visibleText(`${value}: ${original}`)}\n`);
        const unknown = found.filter(({ value, original }) => value === original).map(({ value }) => value);
        if (unknown.length > 0) printMessage(`not in ${keyFile}: ${unknown.join(", ")}\n`);
        return ExitCode.ok;
      });
    });
}
