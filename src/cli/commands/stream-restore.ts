import { resolve } from "node:path";
import type { Command } from "commander";
import { exitCodeOf } from "../../results/exit-code-of.ts";
import { restoreResultJson } from "../../results/restore-result-json.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { addOneStreamOptions, type OneStreamFlags, oneStreamOptions } from "../options/one-stream-options.ts";
import { restoreCommand } from "../options/restore-command.ts";
import { addRestoreOptions, type RestoreFlags } from "../options/restore-options.ts";
import { printMessage, printSummary } from "../output/print-text.ts";
import { runWithSession } from "../run-command.ts";

type Flags = RestoreFlags & OneStreamFlags;

export function registerStreamRestore(parent: Command): void {
  const command = addRestoreOptions(
    addOneStreamOptions(
      parent
        .command("restore <dir>")
        .summary("restore one stream, or every stream in a directory")
        .description(
          "Restores a backup of Relight or of any `nats` CLI: a stream's directory, a directory of those (origins before their\n" +
            "mirrors and sources), or the .tgz of the older layout. The restore is planned first, and the archive is proven before the\n" +
            "stream appears. Afterwards the stream is compared with the archive. A restore that fails removes only what it created.",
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
    const { json = false, safetyDir } = flags;
    const pending = { near: [path, ...(safetyDir ? [safetyDir] : [])], command: restoreCommand(command) };
    await runWithSession(command, { pending }, async (context) => {
      const { readBackup } = await import("../../archive/read-backup.ts");
      const { directorySources } = await import("../../source/directory-source.ts");
      const { openJournal, runRestore } = await import("../run-restore.ts");
      const { storeNotes } = await import("../../archive/store-directory.ts");
      const stored = await readBackup(path, { otherConfig: flags.config !== undefined });
      for (const note of storeNotes(path, stored)) printMessage(`${note}\n`);
      const sources = directorySources(stored);
      const own = await oneStreamOptions(flags, sources.length);
      const journal = await openJournal(context, [resolve(path)], flags);
      const results = await runRestore(context, flags, {
        ...own,
        sources,
        journal,
        untilTime: journal.times.untilTime,
        from: path,
      });
      const errors = results.flatMap((result) => ("error" in result ? [result.error] : []));
      const code = exitCodeOf(errors, results.length);
      if (json) printSummary("stream restore", code, { streams: results.map(restoreResultJson) });
      return code;
    });
  });
}
