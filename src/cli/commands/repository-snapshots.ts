import type { Command } from "commander";
import { ExitCode } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { isSiteName } from "../../repository/known-site.ts";
import { unreleasedLosses } from "../../repository/losses/unreleased-losses.ts";
import type { OfSite } from "../../repository/repository.ts";
import { lateShards } from "../../repository/runs/late-shards.ts";
import { flagOption } from "../options/flag-option.ts";
import { withholdAmbiguousConnection } from "../options/hint-connection.ts";
import { checkPeriod } from "../options/history-options.ts";
import { isSnapshotName, snapshotName } from "../options/moments.ts";
import { openSites } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { jsonOption } from "../options/shared-options.ts";
import { passSiteOptions } from "../options/site-options.ts";
import { streamInRepository } from "../options/values.ts";
import { printLateShards, printShardOnly } from "../output/late-shards.ts";
import { exitCodeOfExpired, printExpired } from "../output/left-out.ts";
import { printRestores, printUnreleasedLosses } from "../output/losses.ts";
import { printMessage } from "../output/print-text.ts";
import { printSiteHeading } from "../output/site-notices.ts";
import { printStreamsWithoutBackup } from "../output/site-report.ts";
import { snapshotsRenderer } from "../output/snapshots-report.ts";
import { printEntries, printEntriesJson, warnOfOtherTimes } from "../output/stream-entries.ts";
import { performCommand } from "../perform-command.ts";
import { addShowSiteOptions, type ShowSiteFlags, showSite, showsSite } from "../show-site.ts";

/** Each snapshot has to be read, and a month of backups has thousands. */
const shownOnTerminal = 20;

interface SnapshotsFlags extends RepositoryFlags {
  readonly since?: Date;
  readonly until?: Date;
  readonly limit?: number;
  readonly all?: boolean;
  readonly json?: boolean;
}

export function registerSnapshots(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("snapshots")
      .argument("[streams...]", "", streamInRepository)
      .summary("list snapshots, optionally filtered by stream or time"),
  )
    .addOption(flagOption("since"))
    .addOption(flagOption("until"))
    .addOption(flagOption("limit", `list only the n most recent snapshots (default on a terminal: ${shownOnTerminal})`))
    .addOption(flagOption("all", "list all snapshots, even on a terminal").conflicts("limit"))
    .addOption(jsonOption());
  command.addHelpText(
    "after",
    examples("snapshots -r /backups/nats", "snapshots ORDERS", "snapshots --since 2d --until 1d"),
  );
  passSiteOptions(command).action((streams: readonly string[], flags: SnapshotsFlags) =>
    performCommand(command, {
      cachesDataKeys: true,
      endsWithReader: true,
      validate: () => checkPeriod(flags),
      call: async () => {
        const { listSnapshots } = await import("../../maintenance/inspect/list-snapshots.ts");
        const { sites, areMany, showsNames } = await openSites(flags);
        await withholdAmbiguousConnection(command, sites);
        const last = flags.limit ?? (process.stdout.isTTY && !flags.all && !flags.json ? shownOnTerminal : undefined);
        const list = async (repository: OfSite) => ({
          ...(await listSnapshots(repository, { streams, since: flags.since, until: flags.until, last })),
          repository,
        });
        const lists = await Array.fromAsync(sites, list);
        if (sites[0] && streams.length > 0 && lists.every(({ snapshots }) => snapshots.length === 0)) {
          // This throws that no backup exists, with the name that was probably meant.
          const { resolveStreamNames } = await import("../../maintenance/retention/resolve-names.ts");
          await resolveStreamNames(sites[0], streams);
        }
        return { lists, areMany, showsNames };
      },
      exitCode: ({ lists }) => (lists.some(({ damaged }) => damaged.length > 0) ? ExitCode.damaged : ExitCode.ok),
      renderer: snapshotsRenderer,
    }),
  );
}

export function registerShow(parent: Command): void {
  const show = parent
    .command("show")
    .argument("[snapshot]", "default: latest", snapshotName)
    .summary("list the streams in a snapshot")
    .addOption(flagOption("at"));
  const command = addRepositoryOptions(addShowSiteOptions(show)).addOption(jsonOption());
  command.addHelpText(
    "after",
    examples("show latest -r /backups/nats", "show latest --site", "show latest --site prod"),
  );
  passSiteOptions(command).action((named: string | undefined, given: ShowSiteFlags) => {
    const { site, siteSigns } = given;
    // `--site` takes an optional name, and so swallows the snapshot in `show --site latest`. "dc01" stays a site.
    const isSwallowed = named === undefined && typeof site === "string" && isOnlySnapshot(site);
    const snapshot = isSwallowed ? snapshotName(site) : (named ?? "latest");
    const flags = isSwallowed ? { ...given, site: true, siteSigns: { ...siteSigns, snapshot } } : given;
    return showsSite(flags) ? showSite(command, snapshot, flags) : showStreams(command, snapshot, flags);
  });
}

const isOnlySnapshot = (word: string): boolean =>
  word === "latest" || (isSnapshotName(word) && (/^\d{8}T/.test(word) || !isSiteName(word)));

function showStreams(command: Command, snapshot: string, { at, ...flags }: ShowSiteFlags): Promise<void> {
  return performCommand(command, {
    endsWithReader: true,
    call: async () => {
      const { describeSnapshot } = await import("../../maintenance/inspect/describe-snapshot.ts");
      const { sites, areMany, showsNames } = await openSites(flags);
      await withholdAmbiguousConnection(command, sites);
      const describe = async (repository: OfSite) => ({
        ...(await describeSnapshot(repository, { snapshot, at })),
        repository,
      });
      return { shown: await Array.fromAsync(sites, describe), areMany, showsNames };
    },
    exitCode: ({ shown }) => exitCodeOfExpired(shown.flatMap(({ expired }) => expired)),
    renderer: {
      text: ({ shown, areMany }) => {
        for (const [index, { states, expired, site, isLatest, restores, repository }] of shown.entries()) {
          const entries = states.map(({ entry }) => entry);
          if (areMany) printSiteHeading(repository.site.name, index);
          printEntries(states);
          warnOfOtherTimes(states);
          if (site) printStreamsWithoutBackup(site, [...entries, ...expired]);
          if (!isLatest) continue;
          printRestores(restores);
          printUnreleasedLosses(unreleasedLosses(entries, restores));
        }
      },
      json: ({ shown, showsNames }) => {
        printEntriesJson(
          "show",
          shown.map(({ states, expired, restores, repository }) => {
            return { states, expired, restores, site: showsNames ? repository.site.name : undefined };
          }),
        );
        warnOfOtherTimes(shown.flatMap(({ states }) => states));
      },
      remarks: async ({ shown }) => {
        for (const { isLatest, expired, repository } of shown) {
          printExpired(expired);
          if (isLatest) printLateShards(await lateShards(repository));
          else if (!at) await printShardOnly(repository, snapshot);
        }
        if (shown.length > 1)
          printMessage(`The repository contains multiple sites. Select one with ${Flag.site} <name>.\n`);
      },
    },
  });
}
