import { dirname, join, resolve } from "node:path";
import type { Command } from "commander";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { Repository } from "../../repository/repository.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import type { AccountEvent, RestoredAccount } from "../../restore/site/restore-account.ts";
import type { RestoredAccounts, SiteEvent } from "../../restore/site/restore-all-accounts.ts";
import { expiredJson } from "../../results/expired-json.ts";
import { exitCodeOfRestore } from "../../results/restore-result-json.ts";
import { exitCodeOfSite } from "../../results/site-restore-json.ts";
import type { ExportedStreams, ExportProgress } from "../../source/export-streams.ts";
import { countText } from "../../text/text.ts";
import { confirm } from "../confirm.ts";
import { engineOptions } from "../engine-options.ts";
import { collectSooner, keepHeapSmall } from "../keep-heap-small.ts";
import { addConnectionOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { localDirectory } from "../options/local-directory.ts";
import { snapshotName } from "../options/moments.ts";
import { addOneStreamOptions, type OneStreamFlags, oneStreamOptions } from "../options/one-stream-options.ts";
import { openRepositoryFromFlags } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import {
  accountRestoreArgs,
  buildShardRequest,
  routeWords,
  siteRestoreArgs,
  timesPrinter,
} from "../options/restore-args.ts";
import { restoreCommand } from "../options/restore-command.ts";
import { addRestoreOptions, choicesOf, type RestoreFlags } from "../options/restore-options.ts";
import { addRestoreShardOptions, type RestoreShardFlags } from "../options/shard-option.ts";
import { dryRunOption, jsonOption, progressOption } from "../options/shared-options.ts";
import { toSiteOption } from "../options/site-choice.ts";
import { usesSite } from "../options/site-options.ts";
import {
  addSiteRestoreOptions,
  checkSiteRestoreFlags,
  restoresSite,
  type SiteRestoreFlags,
} from "../options/site-restore-options.ts";
import { streamInRepository } from "../options/values.ts";
import { printShardOnly } from "../output/late-shards.ts";
import {
  exitCodeOfExpired,
  exitCodeOfSalvage,
  lostJson,
  printExpired,
  printGone,
  printLost,
} from "../output/left-out.ts";
import { printSummary, printText, printWarnings } from "../output/print-text.ts";
import { accountRenderer, exitCodeOfEnd, siteRenderer } from "../output/repository-restore-report.ts";
import { type CommandContext, performCommand } from "../perform-command.ts";
import { restoreSites } from "../restore-sites.ts";
import { withSession } from "../run-command.ts";
import { tool } from "../version.ts";

interface Flags extends RestoreFlags, OneStreamFlags, RepositoryFlags, RestoreShardFlags, SiteRestoreFlags {
  readonly at?: Date;
  readonly lost?: string | true;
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
          .summary("restore streams from a snapshot or a point in time")
          .description(
            "Restores all streams in a snapshot, or only the specified streams. `latest` selects the most recent backup of\n" +
              "each stream. With --at, messages are restored up to the exact time. Deletions and consumer state come from\n" +
              "the preceding backup, and a warning lists possible differences.",
          )
          .addOption(flagOption("at", "restore to this point in time, e.g. '10m ago' or 14:02")),
      ),
      {
        safety: "the current directory",
        yes: `skip the confirmation prompt of ${Flag.ifExists} merge and ${Flag.allAccounts}`,
      },
    ),
  )
    .addOption(flagOption("tail"))
    .addOption(flagOption("firstSeq"))
    .addOption(flagOption("after"))
    .addOption(flagOption("safetySnapshot").conflicts("safetyDir"))
    .addOption(flagOption("lost").conflicts(["at", "shard"]))
    .addOption(toSiteOption())
    .addOption(flagOption("salvage"))
    .addOption(dryRunOption("show the plan without making changes"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight restore latest -r /backups/nats\n" +
        "  relight restore latest --if-exists merge --yes\n" +
        "  relight restore latest --tail\n" +
        "  relight restore latest --all-accounts --system-creds sys.creds \\\n    --signing-keys keys\n" +
        "  relight restore '10m ago' ORDERS --as ORDERS_BEFORE\n" +
        "  relight restore latest ORDERS --at 2026-12-18T03:10:00Z --as ORDERS_CHECK\n" +
        "  relight restore latest ORDERS --last-seq 4711 --subject 'eu.>' --as EU\n" +
        "  relight restore latest --shard 0/4\n" +
        "\nExit codes: same as relight stream restore, plus 10 repository not found, 12 wrong password. Rerun a shard\n" +
        "that exits with 1, 11, 14 or 130. A shard that exits with 3 has restored everything it can.\n",
    );
  addSiteRestoreOptions(addConnectionOptions(addRestoreShardOptions(command))).action(
    (snapshot: string, streams: readonly string[], flags: Flags) => {
      keepHeapSmall();
      if (flags.ifExists === "merge") collectSooner();
      const { dryRun = false, whatFits = false } = flags;
      const named = { snapshot, typed: command.args[0] ?? snapshot, streams };
      const settings = { validate: () => checkFlags(command, flags), printsMoments: true };
      return restoresSite(command)
        ? performCommand(command, {
            ...settings,
            call: (context) => restoreAll(context, named, flags),
            exitCode: (restored) => exitCodeOfEnd(restored, exitCodeOfSite(restored, whatFits)),
            renderer: siteRenderer(timesPrinter(named.typed), dryRun),
          })
        : performCommand(command, {
            ...settings,
            call: (context) => restoreOne(context, named, flags),
            exitCode: (restored) => exitCodeOfEnd(restored, exitCodeOfRestore(restored.results)),
            renderer: accountRenderer(timesPrinter(named.typed), dryRun, flags.ifExists === "merge"),
          });
    },
  );
}

function checkFlags(command: Command, { shard, lost, ifExists }: Flags): void {
  if (lost && (command.args[0] !== "latest" || ifExists !== "merge"))
    throw new RelightError("USAGE", `${Flag.lost} requires the snapshot \`latest\` and ${Flag.ifExists} merge`);
  checkSiteRestoreFlags(command);
  if (shard || ["restoreId", "waitForShards"].every((name) => command.getOptionValueSource(name) !== "cli")) return;
  throw new RelightError("USAGE", `${Flag.restoreId} and ${Flag.waitForShards} require ${Flag.shard}`);
}

/** The arguments of `relight restore`. */
interface Named {
  readonly snapshot: string;
  /** The same as it was typed: "2h" is another time in each run. */
  readonly typed: string;
  readonly streams: readonly string[];
}

/** The named streams, or those of them that `--lost` means now. Throws NO_STREAMS. */
async function meantStreams(
  repository: Repository,
  named: readonly string[],
  { lost }: Flags,
): Promise<readonly string[]> {
  if (lost === undefined) return named;
  const { lostStreams } = await import("../../maintenance/overview/lost-streams.ts");
  return await lostStreams(repository, lost, named);
}

async function restoreOne(
  context: CommandContext<AccountEvent>,
  { snapshot, typed, streams }: Named,
  flags: Flags,
): Promise<RestoredAccount> {
  const { command } = context;
  const { at, salvage } = flags;
  const sites = await restoreSites(context, flags);
  const safetyDirectory = flags.safetyDir ?? besideRepository(flags);
  const commandFor = restoreCommand(command, undefined, undefined, [typed, ...streams]);
  // A shard continues with the same command.
  const repeated: typeof commandFor = (from, mode, isAll) =>
    commandFor(from, isAll && flags.shard ? flags.ifExists : mode, isAll);
  const pending = { safetyDirectory, command: repeated };
  const restores = async () => {
    const { repository } = await sites();
    return { repository, snapshot, at, streams: await meantStreams(repository, streams, flags) };
  };
  return await withSession(context, { pending, restores }, async ({ session, ...opened }) => {
    const { restoreAccount } = await import("../../restore/site/restore-account.ts");
    const { accountNameOf } = await import("../../jetstream/accounts/account-name.ts");
    const { connectedAs } = await import("../../jetstream/connected-as.ts");
    const { api } = session;
    const [{ repository, route }, connected] = await Promise.all([
      sites(session),
      connectedAs(api, { timeoutMs: api.timeoutMs }),
    ]);
    if (!at && streams.length === 0) await printShardOnly(repository, snapshot);
    return await restoreAccount(context, session, repository, {
      snapshot,
      at,
      streams: await meantStreams(repository, streams, flags),
      salvage,
      connected,
      route,
      words: accountRestoreArgs([repository.config.id, typed, ...streams, ...routeWords(route)], flags, typed),
      shard: buildShardRequest(typed, [accountNameOf(connected), streams, ...routeWords(route)], flags),
      options: engineOptions(opened, flags, {
        ...(await oneStreamOptions(flags)),
        isOfMany: streams.length !== 1,
        // A merge goes on in a directory only if it is told to, because the only copy of new messages is stored there.
        safetyDirectory: flags.ifExists === "merge" && !flags.asOf ? flags.safetyDir : safetyDirectory,
        // The restore of a directory has no way into an account of a site, so it could not put the stream back.
        safetySnapshot: flags.safetySnapshot ?? (usesSite(command) && !flags.safetyDir && !flags.asOf),
      }),
    });
  });
}

async function restoreAll(
  context: CommandContext<SiteEvent>,
  { snapshot, typed, streams }: Named,
  flags: Flags,
): Promise<RestoredAccounts> {
  collectSooner();
  const { command, signal, use } = context;
  const { at, salvage, whatFits, mapAccount } = flags;
  const sites = await restoreSites(context, flags);
  const { openSite } = await import("../open-site.ts");
  const { restoreAllAccounts } = await import("../../restore/site/restore-all-accounts.ts");
  const access = use(await openSite(command, signal));
  const { repository, route } = await sites(access);
  return await restoreAllAccounts(context, access, repository, {
    route,
    snapshot,
    at,
    streams: await meantStreams(repository, streams, flags),
    salvage,
    words: siteRestoreArgs(typed, [...streams, ...routeWords(route)], flags),
    shard: buildShardRequest(typed, ["all accounts", streams, mapAccount, ...routeWords(route)], flags),
    options: {
      choices: {
        ...choicesOf(flags),
        ifExists: flags.ifExists as "fail" | "skip" | "merge",
        accountMap: mapAccount,
        whatFits,
      },
      tool,
      agree: async () => flags.yes === true || (await confirmSite(signal)),
    },
  });
}

async function confirmSite(signal: AbortSignal): Promise<boolean> {
  if (process.stdin.isTTY) return await confirm([], signal);
  throw new RelightError("USAGE", "restoring all accounts requires confirmation, but stdin is not a terminal", {
    hint: `Nothing was changed. Pass ${Flag.yes} to skip the confirmation prompt.`,
  });
}

export function registerExportDirectory(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("export-dir")
      .argument("<snapshot>", "", snapshotName)
      .argument("<dir>", "", localDirectory)
      .argument("[streams...]", "", streamInRepository)
      .summary("export streams as backup directories")
      .description(
        "Exports each stream to <dir>/<stream>, in a format that `nats stream restore` and all `relight archive` commands can read.",
      ),
  )
    .addOption(flagOption("at"))
    .addOption(flagOption("force", "overwrite existing backups of the same streams in the directory"))
    .addOption(flagOption("salvage"))
    .addOption(dryRunOption("list the streams to export without writing any files"))
    .addOption(progressOption())
    .addOption(jsonOption());
  command.addHelpText(
    "after",
    examples("export-dir latest ./all -r /backups/nats", "export-dir latest ./all ORDERS --at 2026-12-18T03:10:00Z"),
  );
  command.action((snapshot: string, directory: string, streams: readonly string[], flags: Flags) => {
    const { at, dryRun = false, force, salvage } = flags;
    const expired: StreamName[] = [];
    return performCommand<ExportedStreams>(command, {
      call: async (context) => {
        const { selectStreams } = await import("../../source/select-streams.ts");
        const { exportStreams } = await import("../../source/export-streams.ts");
        const repository = await openRepositoryFromFlags(flags);
        const states = await selectStreams(repository, {
          snapshot,
          at,
          streams,
          onGone: printGone,
          onExpired: (skipped) => expired.push(...skipped),
          backupCommand: (backup) => suggested`relight export-dir ${backup.snapshot} ${directory} ${backup.stream}`,
        });
        printExpired(expired);
        if (!at && streams.length === 0) await printShardOnly(repository, snapshot);
        // The progress is shown with --json too.
        const onEvent = ({ stream, done, total }: ExportProgress): void =>
          context.showProgress().update({ label: stream, phase: "reading", done, total });
        return await exportStreams({ ...context, onEvent }, repository, { states, directory, dryRun, force, salvage });
      },
      exitCode: ({ lost }) => exitCodeOfSalvage(lost) || exitCodeOfExpired(expired),
      renderer: {
        text: ({ names, lost, warnings }) => {
          printWarnings(warnings);
          if (dryRun) return printText(`Streams to export to ${directory} (dry run): ${names.join(", ")}\n`);
          printText(`Exported ${countText(names.length, "stream")} to ${directory}\n`);
          printLost(lost);
        },
        json: ({ names, lost, warnings }, exitCode) => {
          const summary = { dry_run: dryRun, directory, streams: names, lost: lost.map(lostJson), warnings };
          printSummary("export-dir", exitCode, { ...summary, ...expiredJson(expired) });
        },
      },
    });
  });
}

/** The current directory, unless that is inside the repository: a safety backup is not encrypted. */
function besideRepository({ repository = process.env.RELIGHT_REPOSITORY }: RepositoryFlags): string {
  const here = process.cwd();
  return repository && join(here, "/").startsWith(join(resolve(repository), "/")) ? dirname(resolve(repository)) : here;
}
