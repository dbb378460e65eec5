import type { Command } from "commander";
import { ExitCode, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { Session } from "../../jetstream/session.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { localDirectory } from "../options/local-directory.ts";
import { jsonLinesOption, progressOption } from "../options/shared-options.ts";
import type { AccountBackupEvent, BackedUpAccount } from "../output/account-backup-report.ts";
import { accountBackupRenderer } from "../output/account-backup-report.ts";
import type { CommandContext } from "../perform-command.ts";
import { performCommand } from "../perform-command.ts";
import { withSession } from "../run-command.ts";
import { tool } from "../version.ts";
import { type BackupFlags, prepareCheck } from "./stream-backup.ts";

interface Flags extends BackupFlags {
  readonly layout: "directories" | "config";
  readonly data?: boolean;
  readonly parallel?: number;
  readonly allowEmpty?: boolean;
}

export function registerAccountBackup(parent: Command): void {
  const command = parent
    .command("backup")
    .argument("<dir>", "", localDirectory)
    .summary("back up all streams in an account to a directory")
    .description(
      "Backs up all streams in the account in parallel, and verifies each backup like `relight stream backup`. If a stream\n" +
        "fails, its previous backup is kept and the other streams continue.",
    )
    .addOption(flagOption("layout"))
    .addOption(flagOption("data"))
    .addOption(flagOption("noConsumers"))
    .addOption(flagOption("check", "check stream data on the server first (can be slow; shows no progress)"))
    .addOption(flagOption("chunkSize"))
    .addOption(flagOption("windowSize", "maximum unacknowledged data in flight, e.g. 4M"))
    .addOption(flagOption("parallel", "number of streams to back up in parallel (default: 3, or 16 for small streams)"))
    .addOption(progressOption())
    .addOption(jsonLinesOption())
    .addOption(flagOption("force", "overwrite each existing backup after its replacement is verified"))
    .addOption(flagOption("allowEmpty"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight account backup ./all\n" +
        "  relight account backup ./all --force --json\n" +
        "  relight account backup ./config --layout config --data\n" +
        "\nExit codes: 0 all backed up and verified, 3 partial failure or incomplete backup, 1 all failed, 14 server unreachable, 130 cancelled.\n",
    );
  addConnectionOptions(command).action((directory: string, flags: Flags) => {
    // The other layout finds out itself whether a stream is large enough for it.
    if (flags.layout === "config" && flags.data) prepareCheck();
    const backUp = flags.layout === "config" ? backupConfigurations : backupDirectories;
    return performCommand(command, {
      validate: () => validate(flags),
      call: (context) =>
        withSession(context, {}, async ({ session, pending }) => {
          const backup = await backUp(context, session, directory, flags);
          // A stream that a killed restore has deleted is missing in the backup too.
          return { ...backup, halfMade: backup.halfMade || pending.found.length > 0 };
        }),
      exitCode: ({ total, failed, halfMade }) => {
        if (failed > 0 && failed === total) return ExitCode.failed;
        return failed > 0 || halfMade ? ExitCode.incomplete : ExitCode.ok;
      },
      renderer: accountBackupRenderer(directory),
    });
  });
}

function validate(flags: Flags): void {
  if (!flags.data || flags.layout === "config") return;
  throw new RelightError("USAGE", `${Flag.data} requires ${Flag.layout} config`, {
    hint: `Omit ${Flag.data}. The directories layout always includes message data.`,
  });
}

async function backupDirectories(
  { signal, onEvent, showProgress }: CommandContext<AccountBackupEvent>,
  session: Session,
  directory: string,
  { consumers, check, chunkSize, windowSize, parallel, force, allowEmpty }: Flags,
): Promise<BackedUpAccount> {
  const { backupEachStream } = await import("../../backup/account/backup-account.ts");
  const progress = showProgress({ concurrent: true });
  const count = { total: 0, failed: 0, halfMade: false };
  const options = {
    directory,
    consumers,
    tool,
    signal,
    onEvent,
    check,
    chunkSize,
    windowSize,
    parallel,
    force,
    allowEmpty,
  };
  const vanished = await backupEachStream(session, options, (result) => {
    progress.finish(result.stream);
    count.total++;
    if (result.status === "failed") count.failed++;
    else count.halfMade ||= result.result.halfMade;
    onEvent({ kind: "directory", result });
  });
  return { ...count, vanished };
}

async function backupConfigurations(
  { signal, onEvent }: CommandContext<AccountBackupEvent>,
  session: Session,
  directory: string,
  { data = false, check, force, allowEmpty }: Flags,
): Promise<BackedUpAccount> {
  const { backupConfiguration } = await import("../../backup/account/backup-configuration.ts");
  let vanished: readonly string[] = [];
  const results = await backupConfiguration(session, {
    directory,
    data,
    check,
    force,
    allowEmpty,
    signal,
    onResult: (result) => onEvent({ kind: "configuration", result }),
    onVanished: (streams) => {
      vanished = streams;
    },
  });
  const failed = results.filter(({ status }) => status === "failed").length;
  return { configurations: results, total: results.length, failed, halfMade: false, vanished };
}
