import type { Command } from "commander";
import type { StreamBackupEvent } from "../../backup/stream/backup-events.ts";
import type { StreamBackupResult } from "../../backup/stream/backup-stream.ts";
import { ExitCode } from "../../errors.ts";
import { byBucketName } from "../../jetstream/by-bucket-name.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { localDirectory } from "../options/local-directory.ts";
import { jsonLinesOption, progressOption } from "../options/shared-options.ts";
import { streamName } from "../options/values.ts";
import { backupEvents, renderBackup } from "../output/backup-report.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { performCommand } from "../perform-command.ts";
import { type ProgressFlags, withSession } from "../run-command.ts";
import { tool } from "../version.ts";

export interface BackupFlags extends ProgressFlags {
  readonly consumers: boolean;
  readonly check?: boolean;
  readonly chunkSize?: number;
  readonly windowSize?: number;
  readonly force?: boolean;
}

export function registerStreamBackup(parent: Command): void {
  const command = parent
    .command("backup")
    .argument("<stream>", "", streamName)
    .argument("<dir>", "", localDirectory)
    .summary("back up a stream to a directory")
    .description(
      "Backs up a stream to a directory, in a format that `nats stream restore` also accepts. The backup is verified as it\n" +
        "downloads: the archive is fully decoded, all checksums are checked, and sequence numbers are compared with the stream.\n" +
        "The directory is created only if verification succeeds.",
    )
    .addOption(flagOption("noConsumers"))
    .addOption(flagOption("check", "check stream data on the server first (can be slow; shows no progress)"))
    .addOption(flagOption("chunkSize"))
    .addOption(flagOption("windowSize"))
    .addOption(progressOption())
    .addOption(jsonLinesOption())
    .addOption(flagOption("force", "overwrite an existing backup after the new backup is verified"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight stream backup ORDERS ./backups/orders-monday\n" +
        "  relight stream backup ORDERS ./orders --context prod --no-consumers\n" +
        "  relight stream backup ORDERS ./orders --force --json | tail -1 | jq .ok\n" +
        "\nExit codes: 0 backed up and verified, 3 incomplete, 1 failed, 14 server or stream unreachable, 130 cancelled.\n",
    );
  addConnectionOptions(command).action((stream: string, directory: string, flags: BackupFlags) => {
    const { consumers, check, chunkSize, windowSize, force } = flags;
    prepareCheck();
    return performCommand<StreamBackupResult, StreamBackupEvent>(command, {
      call: (context) =>
        withSession(context, {}, async ({ session, pending }) => {
          const { backupStream } = await import("../../backup/stream/backup-stream.ts");
          const { signal, onEvent } = context;
          context.showProgress();
          const request = { directory, consumers, tool, signal, onEvent, check, chunkSize, windowSize, force };
          const backup = await byBucketName(session.api, stream, (name) =>
            backupStream(session, { ...request, stream: name, unlistedConsumers: true }),
          );
          return {
            ...backup,
            halfMade: backup.halfMade || pending.found.some(({ restore }) => restore.stream === backup.manifest.stream),
          };
        }),
      // A stream that a killed restore left incomplete makes the backup incomplete too.
      exitCode: ({ halfMade, mayLackConsumers }) => (halfMade || mayLackConsumers ? ExitCode.incomplete : ExitCode.ok),
      renderer: {
        ...backupEvents(),
        text: (backup) => printText(renderBackup(backup)),
        json: ({ manifest, directory }, exitCode) =>
          printSummary("stream backup", exitCode, { ok: true, stream: manifest.stream, directory, manifest }),
      },
    });
  });
}

/**
 * Starts the worker that checks a backup, while the command still connects: both take equally long. The worker does not
 * keep the process alive when connecting fails.
 */
export function prepareCheck(): void {
  void import("../../archive/check/archive-check.ts").then(({ ArchiveCheck }) => ArchiveCheck.prepare());
}
