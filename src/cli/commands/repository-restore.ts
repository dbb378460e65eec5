import { dirname, join, resolve } from "node:path";
import { type Command, Option } from "commander";
import { RelightError } from "../../errors.ts";
import type { StreamWarning } from "../../results/summary-json.ts";
import type { LostMessages } from "../../source/stream-reader.ts";

import { countText } from "../../text/text.ts";
import { collectSooner, keepHeapSmall } from "../keep-heap-small.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { salvageHelp } from "../options/edit-options.ts";
import { parseMoment, snapshotName } from "../options/moments.ts";
import { addOneStreamOptions, type OneStreamFlags } from "../options/one-stream-options.ts";
import { addRepositoryOptions, examples, openRepository, type RepositoryFlags } from "../options/repository-options.ts";
import { restoreCommand } from "../options/restore-command.ts";
import { addRestoreOptions, type RestoreFlags } from "../options/restore-options.ts";
import { addRestoreShardOptions, type RestoreShardFlags } from "../options/shard-option.ts";
import {
  addSiteRestoreOptions,
  checkSiteRestoreFlags,
  type SiteRestoreFlags,
} from "../options/site-restore-options.ts";
import { streamInRepository } from "../options/values.ts";
import { printShardOnly } from "../output/late-shards.ts";
import { exitCodeOfSalvage, lostJson, printGone, printLost } from "../output/left-out.ts";
import { printSummary, printText, printWarnings, warningsOf } from "../output/print-text.ts";
import { runCommand, runWithSession, showProgress } from "../run-command.ts";

interface Flags extends RestoreFlags, OneStreamFlags, RepositoryFlags, RestoreShardFlags, SiteRestoreFlags {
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
      {
        one: "a stream",
        all: "the streams",
        safety: "the current one",
        yes: "with --if-exists merge or --all-accounts: do not ask",
      },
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
        "  relight restore latest --all-accounts --system-creds sys.creds \\\n    --signing-keys keys\n" +
        "  relight restore '10m ago' ORDERS --as ORDERS_BEFORE\n" +
        "  relight restore latest ORDERS --at 2026-12-18T03:10:00Z --as ORDERS_CHECK\n" +
        "  relight restore latest ORDERS --until-seq 4711 --subject 'eu.>' --as EU\n" +
        "  relight restore latest --shard 0/4\n" +
        "\nExit codes: as relight stream restore, and 10 no repository, 12 wrong password. After 1, 11, 14 and 130,\n" +
        "run a shard again. After 3, it has restored all that it can.\n",
    );
  addSiteRestoreOptions(addConnectionOptions(addRestoreShardOptions(command))).action(
    async (snapshot: string, streams: readonly string[], flags: Flags) => {
      keepHeapSmall();
      const validate = (): void => {
        checkSiteRestoreFlags(command);
        if (flags.shard || ["restoreId", "waitForShards"].every((name) => command.getOptionValueSource(name) !== "cli"))
          return;
        throw new RelightError("USAGE", "--restore-id and --wait-for-shards need --shard");
      };
      if (flags.allAccounts) {
        collectSooner();
        return await runCommand(command, { validate, printsMoments: true }, async ({ signal }) => {
          const { runSiteRestore } = await import("../run-site-restore.ts");
          return await runSiteRestore({ command, snapshot, streams, flags }, signal);
        });
      }
      // The key from a password takes as long as connecting. A question for it waits until the server has answered.
      let opening = flags.passwordFile || process.env.RELIGHT_PASSWORD ? openRepository(flags) : undefined;
      opening?.catch(() => {});
      const safetyDirectory = flags.safetyDir ?? besideRepository(flags);
      const [typed = snapshot] = command.args;
      const words = restoreCommand(command, undefined, undefined, [typed, ...streams]);
      // A shard continues with the same command.
      const repeated: typeof words = (from, mode, isAll) =>
        words(from, isAll && flags.shard ? flags.ifExists : mode, isAll);
      const restores = async () => {
        opening ??= openRepository(flags);
        return { repository: await opening, snapshot, at: flags.at, streams };
      };
      await runWithSession(
        command,
        { validate, restores, pending: { near: [safetyDirectory], command: repeated } },
        async (context) => {
          const { restoreFromRepository } = await import("../restore-from-repository.ts");
          const request = { snapshot, typed, streams, safetyDirectory };
          return await restoreFromRepository(context, opening ?? openRepository(flags), flags, request);
        },
      );
    },
  );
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
      if (!flags.at && streams.length === 0) await printShardOnly(repository, snapshot);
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

/** The current directory, unless that is inside the repository: a safety backup is not encrypted. */
function besideRepository({ repository = process.env.RELIGHT_REPOSITORY }: RepositoryFlags): string {
  const here = process.cwd();
  return repository && join(here, "/").startsWith(join(resolve(repository), "/")) ? dirname(resolve(repository)) : here;
}
