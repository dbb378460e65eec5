import { dirname, join, resolve } from "node:path";
import { type Command, Option } from "commander";
import { ExitCode } from "../../errors.ts";
import type { SnapshotName } from "../../repository/catalogue.ts";
import type { Repository } from "../../repository/repository.ts";
import type { StreamEntry } from "../../repository/snapshot.ts";
import { timeIn } from "../../repository/times.ts";
import { exitCodeOf } from "../../results/exit-code-of.ts";
import { restoreResultJson } from "../../results/restore-result-json.ts";
import type { LostJson, StreamWarning } from "../../results/summary-json.ts";
import type { StreamState } from "../../source/choose-state.ts";
import type { LostMessages } from "../../source/stream-reader.ts";

import { countText, nameList } from "../../text.ts";
import { keepHeapSmall } from "../keep-heap-small.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { salvageHelp } from "../options/edit-options.ts";
import { parseMoment, snapshotName } from "../options/moments.ts";
import { addOneStreamOptions, type OneStreamFlags, oneStreamOptions } from "../options/one-stream-options.ts";
import { addRepositoryOptions, examples, openRepository, type RepositoryFlags } from "../options/repository-options.ts";
import { restoreCommand } from "../options/restore-command.ts";
import { addRestoreOptions, type RestoreFlags } from "../options/restore-options.ts";
import { streamInRepository } from "../options/values.ts";
import { printMessage, printSummary, printText, printWarnings, warningsOf } from "../output/print-text.ts";
import { runCommand, runWithSession, showProgress } from "../run-command.ts";

interface Flags extends RestoreFlags, OneStreamFlags, RepositoryFlags {
  readonly at?: Date;
  readonly force?: boolean;
  readonly salvage?: boolean;
  readonly safetySnapshot?: boolean;
}

export function registerRepositoryRestore(parent: Command): void {
  const command = addRepositoryOptions(
    addRestoreOptions(
      addOneStreamOptions(
        parent
          .command("restore")
          .argument("<snapshot>", "", snapshotName)
          .argument("[streams...]", "", streamInRepository)
          .summary("restore streams from a repository, as of any moment")
          .description(
            "Restores the streams of a snapshot, or the named ones, as `relight stream restore` does. `latest` selects the\n" +
              "last backup of each stream. With --at, new messages are exact to that time. Deletions and\n" +
              "consumers are those of the backup before it, and a warning names what may differ.",
          )
          .option("--at <time>", "use this time instead of the snapshot's, e.g. '10m ago' or 14:02", parseMoment),
      ),
      { one: "a stream", all: "the streams", safety: "the current one" },
    ),
  )
    .addOption(
      new Option("--safety-snapshot", "keep a replaced stream as a held snapshot, not as a directory").conflicts(
        "safetyDir",
      ),
    )
    .option("--salvage", salvageHelp)
    .option("--dry-run", "say what would happen; change nothing")
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight restore latest -r /backups/nats\n" +
        "  relight restore latest --if-exists merge --yes\n" +
        "  relight restore '10m ago' ORDERS --as ORDERS_BEFORE\n" +
        "  relight restore latest ORDERS --at 2026-12-18T03:10:00Z --as ORDERS_CHECK\n" +
        "  relight restore latest ORDERS --until-seq 4711 --subject 'eu.>' --as EU\n" +
        "\nExit codes: as relight stream restore, and 10 no repository, 12 wrong password.\n",
    );
  addConnectionOptions(command).action(async (snapshot: string, streams: readonly string[], flags: Flags) => {
    keepHeapSmall();
    // The key from a password takes as long as connecting. A question for it waits until the server has answered.
    const opening = flags.passwordFile || process.env.RELIGHT_PASSWORD ? openRepository(flags) : undefined;
    opening?.catch(() => {});
    const safetyDirectory = flags.safetyDir ?? besideRepository(flags);
    const [typed = snapshot] = command.args;
    const repeated = restoreCommand(command, undefined, undefined, [typed, ...streams]);
    await runWithSession(command, { pending: { near: [safetyDirectory], command: repeated } }, async (context) => {
      const { selectStreams } = await import("../../source/select-streams.ts");
      const { repositorySources } = await import("../../source/repository-source.ts");
      const { accountName } = await import("../../backup/repository/account-name.ts");
      const { withLosses } = await import("../../restore/undo/find-accidents.ts");
      const { readPriorities } = await import("../../repository/targets.ts");
      const { openJournal, runRestore } = await import("../run-restore.ts");
      const { json = false } = flags;
      const [repository, account] = await Promise.all([
        opening ?? openRepository(flags),
        accountName(context.session.api),
      ]);
      const journal = await openJournal(context, [repository.config.id, typed, ...streams], flags, typed);
      // Backups go on meanwhile, and take the streams that are not back yet for deleted.
      const { times } = journal;
      times.at ??= (flags.at ?? timeIn(snapshot))?.toISOString();
      times.latestAt ??= (await latestTime(repository, flags.ifExists === "merge"))?.toISOString();
      const [at, latestAt] = [times.at, times.latestAt].map((time) => (time ? new Date(time) : undefined));
      const selection = { snapshot, at, latestAt, streams, account };
      const isLatestMerge = flags.ifExists === "merge" && snapshot === "latest" && !at;
      const states = await selectStreams(repository, { ...selection, onGone: printGone, withGone: isLatestMerge });
      const merged = isLatestMerge ? await withLosses(repository, context.session, states) : states;
      if (snapshot === "latest" && !at && !isLatestMerge) await printMergedSince(repository, states);
      const lost: LostMessages[] = [];
      const sources = repositorySources(repository, merged, flags.salvage ? (one) => lost.push(one) : undefined);
      const priorityOf = states.length > 1 ? await readPriorities(repository) : () => 0;
      const entries = new Map(states.map(({ entry }) => [entry.stream, entry]));
      const results = await runRestore(context, flags, {
        ...(await oneStreamOptions(flags, states.length)),
        ...{
          sources,
          repository,
          journal,
          safetyDirectory,
          safetySnapshot: flags.safetySnapshot,
          account: states[0]?.entry.account,
        },
        priority: ({ stream }) => priorityOf(entries.get(stream) ?? { account, stream }),
      });
      const errors = results.flatMap((result) => ("error" in result && result.error ? [result.error] : []));
      const exitCode = exitCodeOf(errors, results.length) || exitCodeOfSalvage(lost);
      if (json)
        printSummary("restore", exitCode, { streams: results.map(restoreResultJson), lost: lost.map(lostJson) });
      else printLost(lost);
      return exitCode;
    });
  });
}

export function registerExportDirectory(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("export-dir")
      .argument("<snapshot>", "", snapshotName)
      .argument("<dir>")
      .argument("[streams...]", "", streamInRepository)
      .summary("write streams as ordinary backup directories")
      .description(
        "Writes each stream into <dir>/<stream>. `nats stream restore` and all `relight archive` commands can read it.",
      ),
  )
    .option("--at <time>", "use this time instead of the snapshot's", parseMoment)
    .option("-f, --force", "replace existing backups of these streams in the directory")
    .option("--salvage", salvageHelp)
    .option("--dry-run", "say what would be written; write nothing")
    .option("--no-progress", "log lines instead of a progress bar")
    .option("--json", "one JSON document on stdout");
  command.addHelpText(
    "after",
    examples("export-dir latest ./all -r /backups/nats", "export-dir latest ./all ORDERS --at 2026-12-18T03:10:00Z"),
  );
  command.action(async (snapshot: string, directory: string, streams: readonly string[], flags: Flags) => {
    await runCommand(command, {}, async ({ signal }) => {
      const { selectStreams } = await import("../../source/select-streams.ts");
      const repository = await openRepository(flags);
      const states = await selectStreams(repository, { snapshot, at: flags.at, streams, onGone: printGone });
      const { dryRun = false, force } = flags;
      const names = states.map(({ entry }) => entry.stream);
      const lost: LostMessages[] = [];
      const warnings: StreamWarning[] = [];
      const { exportStream, refuseExport } = await import("../../source/export-stream.ts");
      const { repositorySources } = await import("../../source/repository-source.ts");
      const { namesOnVolume } = await import("../../system/files/names-on-volume.ts");
      const nameOf = await namesOnVolume(directory, names);
      using progress = showProgress(flags);
      for (const source of repositorySources(repository, states, flags.salvage ? (one) => lost.push(one) : undefined)) {
        const path = join(directory, nameOf(source.stream));
        const { storedBytes: total, warnings: described } = await source.describe();
        const onRead = (done: number): void => progress.update({ label: source.stream, phase: "reading", done, total });
        if (dryRun) await refuseExport(path, { force });
        const found = dryRun ? described : await exportStream(source, path, { force, signal, onRead });
        warnings.push(...warningsOf(source.stream, found));
        await source.close();
      }
      progress.clear();
      const exitCode = exitCodeOfSalvage(lost);
      const summary = { dry_run: dryRun, directory, streams: names, lost: lost.map(lostJson), warnings };
      if (!flags.json) printWarnings(warnings);
      if (flags.json) printSummary("export-dir", exitCode, summary);
      else if (dryRun) printText(`Would write into ${directory}: ${names.join(", ")}\n`);
      else {
        printText(`${countText(names.length, "stream")} written into ${directory}\n`);
        printLost(lost);
      }
      return exitCode;
    });
  });
}

/** "latest" must not mean the state that a replacement took away: the same command is run again after a kill. */
async function latestTime(repository: Repository, withSafety: boolean): Promise<Date | undefined> {
  let names: readonly SnapshotName[] = [];
  for (const newest of [true, false]) {
    names = (await repository.snapshots({ newest })).toReversed();
    for (const name of names) {
      // The restore itself reports a snapshot that cannot be read.
      if (withSafety || !(await repository.readSnapshot(name).catch(() => undefined))?.beforeReplacing)
        return name.time;
    }
  }
  return names[0]?.time;
}

const exitCodeOfSalvage = (lost: readonly LostMessages[]): ExitCode =>
  lost.length > 0 ? ExitCode.incomplete : ExitCode.ok;

const lostJson = ({ error, ...range }: LostMessages): LostJson[number] => ({ ...range, text: error.message });

/** The last backup of such a stream is the safety snapshot, which lacks what the merge has brought back. */
async function printMergedSince(repository: Repository, states: readonly StreamState[]): Promise<void> {
  const { readRestores, restoresSince } = await import("../../repository/restore-records.ts");
  const entries = states.map(({ entry }) => entry);
  const since = restoresSince(await readRestores(repository, { after: entries }));
  const merged = entries.filter((entry) => since(entry).some(({ action, safety }) => action === "merge" && safety));
  if (merged.length === 0) return;
  const names = nameList(merged.map(({ stream }) => stream));
  printMessage(
    `The last backup of ${names} lacks what a merge has brought back since. To get that too, pass --if-exists merge.\n`,
  );
}

function printGone(entries: readonly StreamEntry[]): void {
  const names = nameList(entries.map(({ stream }) => stream));
  printMessage(`Left out, because the account no longer had them: ${names}. Name them to get their last backups.\n`);
}

function printLost(lost: readonly LostMessages[]): void {
  for (const { stream, first, last, messages, error } of lost) {
    printText(`LOST    ${stream}: ${countText(messages, "message")} from ${first} to ${last}: ${error.message}\n`);
  }
}

/** The current directory, unless that is inside the repository: a safety backup is not encrypted. */
function besideRepository({ repository = process.env.RELIGHT_REPOSITORY }: RepositoryFlags): string {
  const here = process.cwd();
  return repository && join(here, "/").startsWith(join(resolve(repository), "/")) ? dirname(resolve(repository)) : here;
}
