import type { Command } from "commander";
import { exitCodeOf } from "../../results/exit-code-of.ts";
import { importedSetJson } from "../../results/repository-json.ts";
import { countText, formatBytes } from "../../text/text.ts";
import { addRepositoryOptions, examples, openRepository, type RepositoryFlags } from "../options/repository-options.ts";
import { printJson, printSummary, printText } from "../output/print-text.ts";
import { type DryRunFlags, type ProgressFlags, runCommand, showProgress } from "../run-command.ts";
import { tool } from "../version.ts";

interface Flags extends RepositoryFlags, ProgressFlags, DryRunFlags {
  readonly account?: string;
}

export function registerImport(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("import")
      .argument("<directories...>")
      .summary("import backup directories as snapshots")
      .description(
        "Imports each backup as a snapshot with its original time. It reads the output of `nats stream backup`, `nats account backup`,\n" +
          "`relight stream backup` and `relight account backup`. Data that several backups share is stored once.",
      ),
  )
    .option("--account <name>", "account of the streams (default: the only one in the repository, else $G)")
    .option("--dry-run", "say what would be imported; change nothing")
    .option("--no-progress", "log lines instead of a progress bar")
    .option("--json", "JSON lines on stdout, the last one a summary")
    .addHelpText(
      "after",
      `${examples("import ./orders-backup -r /backups/nats", "import /old-backups --account APP")}` +
        "\nExit codes: 0 all imported, 3 some could not be read, 1 none could, 12 wrong password, 10 no repository.\n",
    );
  command.action(async (directories: readonly string[], flags: Flags) => {
    const { dryRun = false, json } = flags;
    await runCommand(command, {}, async ({ signal }) => {
      const { importBackups } = await import("../../backup/import/import-backups.ts");
      const repository = await openRepository(flags);
      using progress = showProgress(flags);
      const results = await importBackups(repository, directories, {
        account: flags.account,
        tool,
        dryRun,
        signal,
        onProgress: ({ stream, ...state }) => progress.update({ label: stream, ...state }),
        onResult: (result) => {
          progress.clear();
          if (json) return printJson({ type: "result", ...importedSetJson(result) });
          const { path, status, snapshot, streams, addedBytes, failures } = result;
          for (const { error } of failures) printText(`FAILED  ${error.message}\n`);
          const what = {
            imported: `${formatBytes(addedBytes)} added`,
            planned: "would be imported",
            there: "is there already",
          };
          if (status !== "failed")
            printText(`${path}: snapshot ${snapshot}, ${countText(streams.length, "stream")}, ${what[status]}\n`);
        },
      });
      const errors = results.flatMap(({ failures }) => failures.map(({ error }) => error));
      const read = results.reduce((sum, { streams }) => sum + streams.length, 0);
      const exitCode = exitCodeOf(errors, read + errors.length);
      if (json) printSummary("import", exitCode, { dry_run: dryRun, directories: results.map(importedSetJson) });
      return exitCode;
    });
  });
}
