import { resolve } from "node:path";
import type { Command } from "commander";
import { lossReportOf } from "../../restore/job/restore-result.ts";
import type { StreamRestoreResult } from "../../restore/restore-streams.ts";
import type { AccountEvent } from "../../restore/site/restore-account.ts";
import { exitCodeOfRestore, restoreResultJson } from "../../results/restore-result-json.ts";
import { engineOptions } from "../engine-options.ts";
import { withRepositoryHint } from "../options/backup-kind.ts";
import { configuredRepository } from "../options/configured-repository.ts";
import { addConnectionOptions, addSystemOptions } from "../options/connection-options.ts";
import { addOneStreamOptions, type OneStreamFlags, oneStreamOptions } from "../options/one-stream-options.ts";
import { accountRestoreArgs, timesPrinter } from "../options/restore-args.ts";
import { restoreCommand } from "../options/restore-command.ts";
import { addRestoreOptions, type RestoreFlags } from "../options/restore-options.ts";
import { dryRunOption } from "../options/shared-options.ts";
import { lossSummaryJson, printLossSummary } from "../output/loss-summary.ts";
import { otherRestores } from "../output/other-restores.ts";
import { printMessage, printSummary } from "../output/print-text.ts";
import { restoreEvents } from "../output/restore-events.ts";
import { RestoreSummary } from "../output/restore-summary.ts";
import { type CommandContext, performCommand } from "../perform-command.ts";
import { withSession } from "../run-command.ts";

type Flags = RestoreFlags & OneStreamFlags;

export function registerStreamRestore(parent: Command): void {
  const command = addRestoreOptions(
    addOneStreamOptions(
      parent
        .command("restore <dir>")
        .summary("restore one stream, or every stream in a directory")
        .description(
          "Restores a backup created by Relight or any version of the `nats` CLI. <dir> can be one stream's backup directory, a\n" +
            "directory of stream backups, or a legacy .tgz file. Origin streams are restored before streams that copy from them.\n" +
            "The archive is verified before the stream is created, and the restored stream is compared with the archive.\n" +
            "A failed restore rolls back only its own changes.",
        ),
    ),
  )
    .addOption(dryRunOption("verify the archive and show the plan without making changes"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight stream restore ./backups/orders-monday\n" +
        "  relight stream restore ./orders --dry-run\n" +
        "  relight stream restore ./orders --as ORDERS_CHECK --before 2h\n" +
        "  relight stream restore ./orders --replicas 1 --if-exists replace\n" +
        otherRestores("stream restore") +
        "\nExit codes: 0 restored and verified, 1 failed or rejected, 3 some streams failed, 13 archive\n" +
        "damaged, 14 server unreachable, 130 cancelled.\n",
    );
  addSystemOptions(addConnectionOptions(command)).action((path: string, flags: Flags) => {
    const summary = new RestoreSummary();
    return performCommand<readonly StreamRestoreResult[], AccountEvent>(command, {
      printsMoments: true,
      call: (context) => restore(context, path, flags),
      exitCode: (results) => exitCodeOfRestore(results),
      renderer: {
        ...restoreEvents(timesPrinter(), summary),
        text: (results) => {
          summary.finish(results);
          printLossSummary(lossReportOf(results));
        },
        json: (results, exitCode) =>
          printSummary("stream restore", exitCode, {
            streams: results.map(restoreResultJson),
            ...lossSummaryJson(lossReportOf(results)),
          }),
      },
    });
  });
}

function restore(context: CommandContext<AccountEvent>, path: string, flags: Flags): Promise<StreamRestoreResult[]> {
  const { command } = context;
  const pending = { near: [path, ...(flags.safetyDir ? [flags.safetyDir] : [])], command: restoreCommand(command) };
  return withSession(context, { pending }, async (connected) => {
    const { readBackup } = await import("../../archive/read-backup.ts");
    const { storeNotes } = await import("../../archive/store-directory.ts");
    const { directorySources } = await import("../../source/directory-source.ts");
    const { restoreDirectories } = await import("../../restore/restore-sources.ts");
    const stored = await readBackup(path, { otherConfig: flags.config !== undefined });
    for (const note of storeNotes(path, stored)) printMessage(`${note}\n`);
    return await restoreDirectories(context, connected.session, {
      ...engineOptions(connected, flags, await oneStreamOptions(flags)),
      words: accountRestoreArgs([resolve(path)], flags),
      sources: directorySources(stored),
      from: path,
      recordIn: flags.dryRun ? undefined : await configuredRepository(command, connected.session),
    });
  }).catch((error: unknown) => {
    throw withRepositoryHint(error, "stream", path);
  });
}
