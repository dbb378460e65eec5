import { resolve } from "node:path";
import type { Command } from "commander";
import type { AccountBackupEvent, RestoredAccountBackup } from "../../account/restore-account-backup.ts";
import { Flag } from "../../hints/flag.ts";
import { confirmUpdate } from "../confirm.ts";
import { engineOptions } from "../engine-options.ts";
import { keepHeapSmall } from "../keep-heap-small.ts";
import { withRepositoryHint } from "../options/backup-kind.ts";
import { configuredRepository } from "../options/configured-repository.ts";
import { addConnectionOptions, addSystemOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { accountRestoreArgs, timesPrinter } from "../options/restore-args.ts";
import { restoreCommand } from "../options/restore-command.ts";
import { addRestoreOptions, type RestoreFlags } from "../options/restore-options.ts";
import { dryRunOption } from "../options/shared-options.ts";
import { exitCodeOfAccountBackup, restoredAccountBackupRenderer } from "../output/account-restore-report.ts";
import { otherRestores } from "../output/other-restores.ts";
import { type CommandContext, performCommand } from "../perform-command.ts";
import { withSession } from "../run-command.ts";

interface Flags extends RestoreFlags {
  readonly updateStreams?: boolean;
}

export function registerAccountRestore(parent: Command): void {
  const command = addRestoreOptions(
    parent
      .command("restore <dir>")
      .summary("restore all streams from an account backup")
      .description(
        "Restores an account backup and reports a result for each stream. Supports both one directory per stream and the\n" +
          "legacy nats CLI layout. Checksums of the legacy layout are verified before any changes are made.",
      )
      .addOption(flagOption("updateStreams")),
    {
      yes: `skip the confirmation prompt of ${Flag.updateStreams} and ${Flag.ifExists} merge (preview with ${Flag.dryRun})`,
    },
  )
    .addOption(dryRunOption("verify the backup and show the plan without making changes"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight account restore ./all\n" +
        "  relight account restore ./all --if-exists skip --json\n" +
        "  relight account restore ./config --update-streams --dry-run\n" +
        otherRestores("account restore") +
        "\nExit codes: 0 all restored, 3 some failed, 1 all failed, 13 backup damaged, 14 server unreachable.\n",
    );
  addSystemOptions(addConnectionOptions(command)).action((path: string, flags: Flags) =>
    performCommand(command, {
      printsMoments: true,
      call: (context) => restore(context, path, flags),
      exitCode: exitCodeOfAccountBackup,
      renderer: restoredAccountBackupRenderer(timesPrinter()),
    }),
  );
}

function restore(
  context: CommandContext<AccountBackupEvent>,
  path: string,
  flags: Flags,
): Promise<RestoredAccountBackup> {
  keepHeapSmall();
  const { command, signal } = context;
  const pending = { near: [path, ...(flags.safetyDir ? [flags.safetyDir] : [])], command: restoreCommand(command) };
  return withSession(context, { pending }, async (connected) => {
    const { restoreAccountBackup } = await import("../../account/restore-account-backup.ts");
    const recordIn = flags.dryRun ? undefined : await configuredRepository(command, connected.session);
    return await restoreAccountBackup(context, connected.session, {
      path,
      words: accountRestoreArgs([resolve(path)], flags),
      options: { ...engineOptions(connected, flags), recordIn },
      update: flags.updateStreams ? { agree: confirmUpdate(flags.yes ?? false, signal) } : undefined,
    });
  }).catch((error: unknown) => {
    throw withRepositoryHint(error, "account", path);
  });
}
