import type { Command } from "commander";
import type { ImportedSet } from "../../backup/import/import-backups.ts";
import { exitCodeOf } from "../../results/exit-code-of.ts";
import { importedSetJson } from "../../results/repository-json.ts";
import { countText, formatBytes } from "../../text/text.ts";
import { flagOption } from "../options/flag-option.ts";
import { openRepositoryFromFlags } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { dryRunOption, jsonLinesOption, progressOption } from "../options/shared-options.ts";
import { printJson, printSummary, printText } from "../output/print-text.ts";
import { performCommand } from "../perform-command.ts";
import type { DryRunFlags, ProgressFlags } from "../run-command.ts";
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
    .addOption(flagOption("account"))
    .addOption(dryRunOption("show what would be imported without changing anything"))
    .addOption(progressOption())
    .addOption(jsonLinesOption())
    .addHelpText(
      "after",
      `${examples("import ./orders-backup -r /backups/nats", "import /old-backups --account APP")}` +
        "\nExit codes: 0 all imported, 3 some backups could not be read, 1 no backup could be read, 12 wrong password, 10 no repository.\n",
    );
  command.action((directories: readonly string[], { dryRun = false, ...flags }: Flags) =>
    performCommand<readonly ImportedSet[], ImportedSet>(command, {
      call: async ({ signal, onEvent, showProgress }) => {
        const { importBackups } = await import("../../backup/import/import-backups.ts");
        const repository = await openRepositoryFromFlags(flags, { isForBackups: true });
        const progress = showProgress();
        return await importBackups(repository, directories, {
          account: flags.account,
          tool,
          dryRun,
          signal,
          onProgress: ({ stream, ...state }) => progress.update({ label: stream, ...state }),
          onResult: onEvent,
        });
      },
      exitCode: (results) => {
        const errors = results.flatMap(({ failures }) => failures.map(({ error }) => error));
        const read = results.reduce((sum, { streams }) => sum + streams.length, 0);
        return exitCodeOf(errors, read + errors.length);
      },
      renderer: {
        eventText: printImported,
        eventJson: (result) => printJson({ type: "result", ...importedSetJson(result) }),
        json: (results, exitCode) =>
          printSummary("import", exitCode, { dry_run: dryRun, directories: results.map(importedSetJson) }),
      },
    }),
  );
}

function printImported({ path, status, snapshot, streams, addedBytes, failures }: ImportedSet): void {
  for (const { error } of failures) printText(`FAILED  ${error.message}\n`);
  const what = {
    imported: `${formatBytes(addedBytes)} added`,
    planned: "would be imported",
    there: "already imported",
  };
  if (status !== "failed")
    printText(`${path}: snapshot ${snapshot}, ${countText(streams.length, "stream")}, ${what[status]}\n`);
}
