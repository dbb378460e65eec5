import type { Command } from "commander";
import { suggested } from "../../hints/shell-command.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { expiredJson } from "../../results/expired-json.ts";
import type { ExportedStreams, ExportProgress } from "../../source/export-streams.ts";
import { countText } from "../../text/text.ts";
import { flagOption } from "../options/flag-option.ts";
import { localDirectory } from "../options/local-directory.ts";
import { snapshotName } from "../options/moments.ts";
import { openRepositoryFromFlags } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { dryRunOption, jsonOption, progressOption } from "../options/shared-options.ts";
import { streamInRepository } from "../options/values.ts";
import { printShardOnly } from "../output/late-shards.ts";
import {
  exitCodeOfExpired,
  exitCodeOfSalvage,
  lostJson,
  printExpired,
  printGone,
  printLost,
} from "../output/left-out.ts";
import { printSummary, printText, printWarnings } from "../output/print-text.ts";
import { performCommand } from "../perform-command.ts";

interface Flags extends RepositoryFlags {
  readonly at?: Date;
  readonly dryRun?: boolean;
  readonly force?: boolean;
  readonly salvage?: boolean;
}

export function registerExportDirectory(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("export-dir")
      .argument("<snapshot>", "", snapshotName)
      .argument("<dir>", "", localDirectory)
      .argument("[streams...]", "", streamInRepository)
      .summary("export streams as backup directories")
      .description(
        "Exports each stream to <dir>/<stream>, in a format that `nats stream restore` and all `relight archive` commands can read.",
      ),
  )
    .addOption(flagOption("at"))
    .addOption(flagOption("force", "overwrite existing backups of the same streams in the directory"))
    .addOption(flagOption("salvage"))
    .addOption(dryRunOption("list the streams to export without writing any files"))
    .addOption(progressOption())
    .addOption(jsonOption());
  command.addHelpText(
    "after",
    examples("export-dir latest ./all -r /backups/nats", "export-dir latest ./all ORDERS --at 2026-12-18T03:10:00Z"),
  );
  command.action((snapshot: string, directory: string, streams: readonly string[], flags: Flags) => {
    const { at, dryRun = false, force, salvage } = flags;
    const expired: StreamName[] = [];
    return performCommand<ExportedStreams>(command, {
      call: async (context) => {
        const { selectStreams } = await import("../../source/select-streams.ts");
        const { exportStreams } = await import("../../source/export-streams.ts");
        const repository = await openRepositoryFromFlags(flags);
        const states = await selectStreams(repository, {
          snapshot,
          at,
          streams,
          onGone: printGone,
          onExpired: (skipped) => expired.push(...skipped),
          backupCommand: (backup) => suggested`relight export-dir ${backup.snapshot} ${directory} ${backup.stream}`,
        });
        printExpired(expired);
        if (!at && streams.length === 0) await printShardOnly(repository, snapshot);
        // The progress is shown with --json too.
        const onEvent = ({ stream, done, total }: ExportProgress): void =>
          context.showProgress().update({ label: stream, phase: "reading", done, total });
        return await exportStreams({ ...context, onEvent }, repository, { states, directory, dryRun, force, salvage });
      },
      exitCode: ({ lost }) => exitCodeOfSalvage(lost) || exitCodeOfExpired(expired),
      renderer: {
        text: ({ names, lost, warnings }) => {
          printWarnings(warnings);
          if (dryRun) return printText(`Streams to export to ${directory} (dry run): ${names.join(", ")}\n`);
          printText(`Exported ${countText(names.length, "stream")} to ${directory}\n`);
          printLost(lost);
        },
        json: ({ names, lost, warnings }, exitCode) => {
          const summary = { dry_run: dryRun, directory, streams: names, lost: lost.map(lostJson), warnings };
          printSummary("export-dir", exitCode, { ...summary, ...expiredJson(expired) });
        },
      },
    });
  });
}
