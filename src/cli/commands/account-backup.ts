import { type Command, Option } from "commander";
import type { StreamBackupEvent } from "../../backup/stream/backup-events.ts";
import { ExitCode, RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import { type BackupResultJson, backupResultJson, configurationBackupJson } from "../../results/backup-result-json.ts";
import { countText, formatBytes } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { parsePositive, parseSize } from "../options/values.ts";
import { backupReporter } from "../output/backup-report.ts";
import { printJson, printMessage, printSummary, printText } from "../output/print-text.ts";
import { runWithSession, showProgress } from "../run-command.ts";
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
    .command("backup <dir>")
    .summary("back up every stream of the account")
    .description(
      "Backs up every stream of the account, several at a time, and proves each backup as `relight stream backup` does. A stream\n" +
        "that fails does not stop the others, and keeps its older backup.",
    )
    .addOption(
      new Option("--layout <layout>", "a directory for each stream, or the files of the older nats CLI")
        .choices(["directories", "config"])
        .default("directories"),
    )
    .option("--data", "with --layout config: also the messages, as stream_<S>.tgz")
    .option("--no-consumers", "leave out the consumers")
    .option("--check", "let the server check its stores first; can take long without progress")
    .option("--chunk-size <size>", "size of one message from the server, e.g. 128K", parseSize)
    .option("--window-size <size>", "how much the server may send ahead, e.g. 4M", parseSize)
    .option("--parallel <n>", "streams at a time (default 3, and 16 small ones)", parsePositive)
    .option("--no-progress", "log lines instead of a progress bar")
    .option("--json", "JSON lines on stdout, the last one a summary")
    .option("-f, --force", "replace existing backups in the directory, each once its new one is proven")
    .option("--allow-empty", "succeed when the account has no streams, which is an error otherwise")
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight account backup ./all\n" +
        "  relight account backup ./all --force --json\n" +
        "  relight account backup ./config --layout config --data\n" +
        "\nExit codes: 0 all backed up and proven, 3 some failed or are incomplete, 1 all failed, 14 server unreachable, 130 cancelled.\n",
    );
  addConnectionOptions(command).action(async (directory: string, flags: Flags) => {
    // The other layout finds out itself whether a stream is large enough for it.
    if (flags.layout === "config" && flags.data) prepareCheck();
    await runWithSession(command, { validate: () => validate(flags) }, async ({ session, signal, pending }) => {
      const backup = flags.layout === "config" ? backupConfigurations : backupDirectories;
      const { streams, total, failed, halfMade, vanished } = await backup(session, directory, flags, signal);
      if (vanished.length > 0) {
        printMessage(`Kept older backups of streams that the account no longer has: ${vanished.join(", ")}\n`);
      }
      const allFailed = failed > 0 && failed === total;
      // A stream that a killed restore has deleted is missing in the backup too.
      const incomplete = failed > 0 || halfMade || pending.found.length > 0;
      const exitCode = allFailed ? ExitCode.failed : incomplete ? ExitCode.incomplete : ExitCode.ok;
      if (flags.json) printSummary("account backup", exitCode, { directory, streams, vanished });
      else if (total === 0) printMessage("The account has no streams.\n");
      else {
        const done = countText(total - failed, "stream");
        printText(`${done} backed up into ${directory}${failed > 0 ? `, ${failed} FAILED` : ""}\n`);
      }
      return exitCode;
    });
  });
}

function validate(flags: Flags): void {
  if (!flags.data || flags.layout === "config") return;
  throw new RelightError("USAGE", "--data needs --layout config", {
    hint: "The directories layout always has the data.",
  });
}

interface AccountResult {
  /** With --json: a document for each stream. */
  readonly streams: readonly BackupResultJson[];
  readonly total: number;
  readonly failed: number;
  /** Whether a killed restore has left one of the streams incomplete. */
  readonly halfMade: boolean;
  /** Streams that have an older backup in the directory, and that the account no longer has. */
  readonly vanished: readonly string[];
}

async function backupDirectories(
  session: Session,
  directory: string,
  flags: Flags,
  signal: AbortSignal,
): Promise<AccountResult> {
  const { backupEachStream } = await import("../../backup/account/backup-account.ts");
  const { json = false, consumers, check, chunkSize, windowSize, parallel, force, allowEmpty } = flags;
  using progress = showProgress(flags, { concurrent: true });
  const report = backupReporter(progress, json);
  const streams: BackupResultJson[] = [];
  const count = { total: 0, failed: 0, halfMade: false };
  const options = {
    directory,
    consumers,
    tool,
    signal,
    // Streams run side by side, so only the end of each is printed.
    onEvent: (event: StreamBackupEvent) => (event.kind === "started" && !json ? undefined : report(event)),
    check,
    chunkSize,
    windowSize,
    parallel,
    force,
    allowEmpty,
  };
  const vanished = await backupEachStream(session, options, (result) => {
    progress.finish(result.stream);
    progress.clear();
    count.total++;
    if (result.status === "failed") count.failed++;
    else count.halfMade ||= result.result.halfMade;
    if (json) {
      const document = backupResultJson(result);
      streams.push(document);
      printJson({ type: "result", ...document });
    } else if (result.status === "failed") printFailure(result.stream, result.error);
    else {
      const { manifest, halfMade } = result.result;
      const { stream, content, archive, times, moved, notes } = manifest;
      printText(
        `${halfMade ? "HALF  " : "ok    "}  ${stream}: ${countText(content.messages, "message")}, ${formatBytes(archive.bytes)}, ` +
          `${formatSeconds(times.seconds)}\n`,
      );
      for (const text of [...moved, ...notes]) printText(`          ${text}\n`);
    }
  });
  progress.clear();
  return { streams, ...count, vanished };
}

async function backupConfigurations(
  session: Session,
  directory: string,
  flags: Flags,
  signal: AbortSignal,
): Promise<AccountResult> {
  const { backupConfiguration } = await import("../../backup/account/backup-configuration.ts");
  const { json, data = false, check, force, allowEmpty } = flags;
  let vanished: readonly string[] = [];
  const results = await backupConfiguration(session, {
    onVanished: (streams) => {
      vanished = streams;
    },
    directory,
    data,
    signal,
    onResult: (result) => {
      if (json) printJson({ type: "result", ...configurationBackupJson(result) });
      else if (result.status === "failed") printFailure(result.stream, result.error);
      else {
        printText(`ok      ${result.stream}: ${result.files.join(", ")}\n`);
        for (const note of result.notes) printText(`          ${note}\n`);
      }
    },
    check,
    force,
    allowEmpty,
  });
  const failed = results.filter(({ status }) => status === "failed").length;
  return { streams: results.map(configurationBackupJson), total: results.length, failed, halfMade: false, vanished };
}

function printFailure(stream: string, error: RelightError): void {
  printText(`FAILED  ${stream}: ${error.message}\n          hint: ${error.hint}\n`);
}
