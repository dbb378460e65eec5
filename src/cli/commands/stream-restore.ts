import type { Command } from "commander";
import { exitCodeOf } from "../../results/exit-code-of.ts";
import { restoreResultJson } from "../../results/restore-result-json.ts";
import { summaryJson } from "../../results/summary-json.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { addOneStreamOptions, type OneStreamFlags, oneStreamWishes } from "../options/one-stream-options.ts";
import { restoreCommand } from "../options/restore-command.ts";
import { addRestoreOptions, type RestoreFlags, restoreWishes } from "../options/restore-options.ts";
import { ProgressLine } from "../output/progress-line.ts";
import { printRestoreResult, restoreReporter } from "../output/restore-report.ts";
import { printJson } from "../run-command.ts";
import { runWithSession } from "../run-with-session.ts";
import { tool } from "../version.ts";

type Flags = RestoreFlags & OneStreamFlags;

export function registerStreamRestore(parent: Command): void {
  const command = addRestoreOptions(
    addOneStreamOptions(
      parent
        .command("restore <dir>")
        .summary("restore one stream, or every stream in a directory")
        .description(
          "Restores a backup of Relight or of any `nats` CLI: a stream's directory, a directory of those (origins before their\n" +
            "mirrors and sources), or the .tgz of the older layout. Before anything is changed, the archive is proven and the restore\n" +
            "is planned. Afterwards the stream is compared with the archive. A restore that fails removes only what it created.",
        ),
    ),
    { one: "the stream", all: "the stream" },
  )
    .option("--dry-run", "prove the archive and say what would happen; change nothing")
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight stream restore ./backups/orders-monday\n" +
        "  relight stream restore ./orders --dry-run\n" +
        "  relight stream restore ./orders --as ORDERS_CHECK --until-time 2h\n" +
        "  relight stream restore ./orders --replicas 1 --if-exists replace\n" +
        "\nExit codes: 0 restored and verified, 1 failed or refused, 3 some of several streams failed, 13 the archive is\n" +
        "damaged, 14 server unreachable, 130 cancelled.\n",
    );
  addConnectionOptions(command).action(async (path: string, flags: Flags) => {
    const { json = false, dryRun, safetyDir } = flags;
    const debts = { near: [path, ...(safetyDir ? [safetyDir] : [])], command: restoreCommand(command) };
    await runWithSession(command, { debts }, async ({ session, signal, debts }) => {
      const { readBackup } = await import("../../archive/read-backup.ts");
      const { restoreStreams } = await import("../../restore/restore-streams.ts");
      const stored = await readBackup(path, { otherConfig: flags.config !== undefined });
      const own = await oneStreamWishes(flags, stored.length);
      using progress = new ProgressLine(process.stderr, { progress: flags.progress && !json });
      const results = await restoreStreams(session, {
        stored,
        from: path,
        wishes: { ...restoreWishes(flags), ...own },
        debts,
        tool,
        signal,
        onEvent: restoreReporter(progress, json),
        onResult: (result) => {
          progress.clear();
          if (json) printJson({ type: "result", ...restoreResultJson(result) });
          else printRestoreResult(result, { details: true });
        },
        dryRun,
        safetyDirectory: safetyDir,
      });
      progress.clear();
      const errors = results.flatMap((result) => ("error" in result ? [result.error] : []));
      const code = exitCodeOf(errors, results.length);
      if (json) printJson(summaryJson("stream restore", code, { streams: results.map(restoreResultJson) }));
      return code;
    });
  });
}
