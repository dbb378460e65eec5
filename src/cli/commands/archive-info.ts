import type { Command } from "commander";
import { ExitCode } from "../../errors.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { archiveOverviewJson } from "../../results/archive-json.ts";
import { readOneBackup } from "../open-one-backup.ts";
import { renderOverview } from "../output/archive-overview.ts";
import { readingProgress } from "../output/edit-report.ts";
import { printText } from "../output/print-text.ts";
import { ProgressLine } from "../output/progress-line.ts";
import { writeEach } from "../output/write-stdout.ts";
import { runCommand } from "../run-command.ts";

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
        using progress = new ProgressLine(process.stderr, { progress: flags.progress && !flags.json });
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
