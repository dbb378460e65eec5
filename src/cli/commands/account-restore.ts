import { resolve } from "node:path";
import type { Command } from "commander";
import { type ExitCode, RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import type { UpdateResult, UpdateSource } from "../../restore/update/update-streams.ts";
import { exitCodeOf } from "../../results/exit-code-of.ts";
import { configurationResultJson, restoreResultJson, unreadableBackupJson } from "../../results/restore-result-json.ts";
import { countText } from "../../text/text.ts";
import { keepHeapSmall } from "../keep-heap-small.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { printMoments } from "../options/moments.ts";
import { restoreCommand } from "../options/restore-command.ts";
import { addRestoreOptions, type RestoreFlags, restoreOptionsOf } from "../options/restore-options.ts";
import { printJson, printMessage, printSummary, printText, reportError } from "../output/print-text.ts";
import type { ProgressLine } from "../output/progress-line.ts";
import { reportConfiguration, restoreReporter } from "../output/restore-report.ts";
import { runWithSession, type SessionContext, showProgress } from "../run-command.ts";
import { tool } from "../version.ts";

interface Flags extends RestoreFlags {
  readonly updateStreams?: boolean;
}

export function registerAccountRestore(parent: Command): void {
  const command = addRestoreOptions(
    parent
      .command("restore <dir>")
      .summary("restore every stream of an account backup")
      .description(
        "Restores an account backup in either layout: a directory for each stream, or the files of the older nats CLI, whose\n" +
          "checksums are verified before anything is changed. Every stream has a result of its own.",
      )
      .option(
        "--update-streams",
        "edit existing streams and consumers in place to match the backup; asks before that deletes anything",
      ),
    {
      one: "a stream",
      all: "the streams",
      yes: "with --update-streams or --if-exists merge: do what the plan says without asking (see --dry-run)",
    },
  )
    .option("--dry-run", "verify everything and say what would happen; change nothing")
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight account restore ./all\n" +
        "  relight account restore ./all --if-exists skip --json\n" +
        "  relight account restore ./config --update-streams --dry-run\n" +
        "\nExit codes: 0 all restored, 3 some failed, 1 all failed, 13 the backup is damaged, 14 server unreachable.\n",
    );
  addConnectionOptions(command).action(async (path: string, flags: Flags) => {
    keepHeapSmall();
    const pending = { near: [path, ...(flags.safetyDir ? [flags.safetyDir] : [])], command: restoreCommand(command) };
    await runWithSession(command, { pending }, async (context) => {
      const { isConfigurationLayout } = await import("../../archive/read-configuration.ts");
      const restore = (await isConfigurationLayout(path)) ? restoreConfigurations : restoreDirectories;
      return restore(context, path, flags);
    });
  });
}

async function restoreDirectories(context: SessionContext, path: string, flags: Flags): Promise<ExitCode> {
  const { passedOverNotes, readAccountBackup } = await import("../../archive/read-backup.ts");
  const { storeNotes } = await import("../../archive/store-directory.ts");
  const { directorySources } = await import("../../source/directory-source.ts");
  const { openJournal, runRestore } = await import("../run-restore.ts");
  const { updateSources } = await import("../../restore/update/update-streams.ts");
  const { json = false } = flags;
  const { streams, failures, passedOver } = await readAccountBackup(path);
  const ofStore = storeNotes(path, streams);
  for (const note of [...passedOverNotes(passedOver), ...ofStore]) printMessage(`${note}\n`);
  if (flags.updateStreams && ofStore.length > 0)
    printMessage("--update-streams edits streams only from such a backup.\n");
  for (const failure of failures) {
    const { code, message } = failure.error;
    if (json) printJson({ type: "result", ...unreadableBackupJson(failure) });
    else reportError(new RelightError(code, `${failure.path}: ${message}`));
  }
  const updated = await updateExisting(context, () => updateSources(streams), flags);
  const sources = directorySources(streams.filter(({ stream }) => !updated.some((result) => result.stream === stream)));
  const journal = await openJournal(context, [resolve(path)], flags);
  const results = await runRestore(context, flags, {
    sources,
    journal,
    untilTime: journal.times.untilTime,
    from: path,
  });
  const errors = [
    ...failures.map((failure) => failure.error),
    ...updated.flatMap((result) => (result.error ? [result.error] : [])),
    ...results.flatMap((result) => ("error" in result ? [result.error] : [])),
  ];
  const total = failures.length + updated.length + results.length;
  const code = exitCodeOf(errors, total);
  if (json) {
    const documents = [
      ...results.map(restoreResultJson),
      ...updated.map(configurationResultJson),
      ...failures.map(unreadableBackupJson),
    ];
    printSummary("account restore", code, { streams: documents });
  } else {
    const failed = errors.length > 0 ? `, ${errors.length} FAILED` : "";
    printText(`${countText(total - errors.length, "stream")} of ${total} done${failed}\n`);
  }
  return code;
}

async function restoreConfigurations(context: SessionContext, path: string, flags: Flags): Promise<ExitCode> {
  printMoments();
  const { readConfiguration } = await import("../../archive/read-configuration.ts");
  const { configurationSources } = await import("../../restore/update/update-streams.ts");
  const { restoreConfiguration } = await import("../../restore/update/restore-configuration.ts");
  const { json = false } = flags;
  const { streams, notes } = await readConfiguration(path);
  for (const note of notes) printMessage(`${note}\n`);
  using progress = showProgress(flags);
  const updated = await updateExisting(context, () => configurationSources(streams), flags);
  const restored = await restoreConfiguration(context.session, {
    ...restoreOptions(context, path, flags, progress),
    streams: streams.filter(({ stream }) => !updated.some((result) => result.stream === stream)),
    onResult: (result) => {
      progress.clear();
      reportConfiguration(result, json);
    },
  });
  progress.clear();
  const results = [...updated, ...restored];
  const errors = results.flatMap((result) => (result.error ? [result.error] : []));
  const code = exitCodeOf(errors, results.length);
  if (json) printSummary("account restore", code, { streams: results.map(configurationResultJson) });
  return code;
}

function restoreOptions({ pending, signal }: SessionContext, path: string, flags: Flags, progress: ProgressLine) {
  return {
    from: path,
    ...restoreOptionsOf(flags),
    pending,
    tool,
    signal,
    onEvent: restoreReporter(progress, flags.json ?? false),
    dryRun: flags.dryRun,
    safetyDirectory: flags.safetyDir,
  };
}

/** With `--update-streams`: edits the streams that exist. The others are restored afterwards. */
async function updateExisting(
  { session, signal }: { readonly session: Session; readonly signal: AbortSignal },
  sources: () => readonly UpdateSource[],
  flags: Flags,
): Promise<readonly UpdateResult[]> {
  if (!flags.updateStreams) return [];
  const { updateStreams } = await import("../../restore/update/update-streams.ts");
  const { confirmUpdate } = await import("../confirm.ts");
  return updateStreams(session, sources(), {
    ...restoreOptionsOf(flags),
    dryRun: flags.dryRun ?? false,
    signal,
    agree: confirmUpdate(flags.yes ?? false, signal),
    onResult: (result) => reportConfiguration(result, flags.json ?? false),
  });
}
