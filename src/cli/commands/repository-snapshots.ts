import { type Command, Option } from "commander";
import { ExitCode } from "../../errors.ts";
import { unreleasedLosses } from "../../repository/retention/unreleased-losses.ts";
import { lateShards } from "../../repository/runs/late-shards.ts";
import { siteJson } from "../../results/site-json.ts";
import { parseMoment, snapshotName } from "../options/moments.ts";
import { addRepositoryOptions, examples, openRepository, type RepositoryFlags } from "../options/repository-options.ts";
import { jsonOption } from "../options/shared-options.ts";
import { passSiteOptions } from "../options/site-options.ts";
import { printLateShards, printShardOnly } from "../output/late-shards.ts";
import { printRestores, printUnreleasedLosses } from "../output/losses.ts";
import { printSummary, writeStdout } from "../output/print-text.ts";
import { printSite, printStreamsWithoutBackup } from "../output/site-report.ts";
import { snapshotsRenderer } from "../output/snapshots-report.ts";
import { printEntries, printEntriesJson, warnOfOtherTimes } from "../output/stream-entries.ts";
import { performCommand } from "../perform-command.ts";

export function registerSnapshots(parent: Command): void {
  const command = addRepositoryOptions(
    parent.command("snapshots").summary("list the backup runs in a repository"),
  ).addOption(jsonOption());
  command.addHelpText("after", examples("snapshots -r /backups/nats"));
  passSiteOptions(command).action((flags: RepositoryFlags) =>
    performCommand(command, {
      endsWithReader: true,
      call: async () => {
        const { listSnapshots } = await import("../../maintenance/inspect/list-snapshots.ts");
        const repository = await openRepository(flags);
        return { ...(await listSnapshots(repository)), store: repository.store };
      },
      exitCode: ({ damaged }) => (damaged.length > 0 ? ExitCode.damaged : ExitCode.ok),
      renderer: snapshotsRenderer,
    }),
  );
}

interface ShowFlags extends RepositoryFlags {
  readonly at?: Date;
  readonly site?: boolean;
  readonly accountJwt?: string;
}

export function registerShow(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("show")
      .argument("<snapshot>", "", snapshotName)
      .summary("list the streams of a snapshot, or of `latest`")
      .option("--at <time>", "use this time instead of the snapshot's", parseMoment)
      .option("--site", "show the servers, the accounts and the operator's JWT instead")
      .addOption(
        new Option("--account-jwt <account>", "print only the JWT of this account").conflicts(["site", "json"]),
      ),
  ).addOption(jsonOption());
  command.addHelpText("after", examples("show latest -r /backups/nats", "show latest --site"));
  passSiteOptions(command).action((snapshot: string, flags: ShowFlags) =>
    flags.site || flags.accountJwt !== undefined
      ? showSite(command, snapshot, flags)
      : showStreams(command, snapshot, flags),
  );
}

function showStreams(command: Command, snapshot: string, { at, ...flags }: ShowFlags): Promise<void> {
  return performCommand(command, {
    endsWithReader: true,
    call: async () => {
      const { describeSnapshot } = await import("../../maintenance/inspect/describe-snapshot.ts");
      const repository = await openRepository(flags);
      return { ...(await describeSnapshot(repository, { snapshot, at })), repository };
    },
    renderer: {
      text: ({ states, site, isLatest, restores }) => {
        const entries = states.map(({ entry }) => entry);
        printEntries(states);
        warnOfOtherTimes(states);
        if (site) printStreamsWithoutBackup(site, entries);
        if (!isLatest) return;
        printRestores(restores);
        printUnreleasedLosses(unreleasedLosses(entries, restores));
      },
      json: ({ states, restores }) => {
        printEntriesJson("show", states, restores);
        warnOfOtherTimes(states);
      },
      remarks: async ({ isLatest, repository }) => {
        if (isLatest) printLateShards(await lateShards(repository));
        else if (!at) await printShardOnly(repository, snapshot);
      },
    },
  });
}

function showSite(command: Command, snapshot: string, { at, accountJwt, ...flags }: ShowFlags): Promise<void> {
  return performCommand(command, {
    endsWithReader: true,
    call: async () => {
      const { accountJwtOf, describeSite } = await import("../../maintenance/inspect/describe-snapshot.ts");
      const described = await describeSite(await openRepository(flags), { snapshot, at });
      return { ...described, jwt: accountJwt === undefined ? undefined : accountJwtOf(described.site, accountJwt) };
    },
    renderer: {
      text: ({ site, entries, jwt }) => (jwt === undefined ? printSite(site, entries) : writeStdout(`${jwt}\n`)),
      json: ({ site }, exitCode) =>
        printSummary("show", exitCode, { streams: [], unreleased_losses: [], restores: [], site: siteJson(site) }),
    },
  });
}
