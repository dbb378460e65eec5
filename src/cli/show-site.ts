import type { Command } from "commander";
import { siteJson } from "../results/site-json.ts";
import { flagOption } from "./options/flag-option.ts";
import { openRepositoryFromFlags } from "./options/open-sites.ts";
import type { RepositoryFlags } from "./options/repository-options.ts";
import { printSummary, writeStdout } from "./output/print-text.ts";
import { printSite, printWrittenConfigs } from "./output/site-report.ts";
import { performCommand } from "./perform-command.ts";

export interface ShowSiteFlags extends RepositoryFlags {
  readonly at?: Date;
  readonly accountJwt?: string;
  readonly writeConfig?: string;
}

/** Adds the flags that make `show` describe the site instead of its streams. */
export function addShowSiteOptions(command: Command): Command {
  return command
    .addOption(flagOption("siteOrItsServers"))
    .addOption(flagOption("accountJwt").conflicts("json"))
    .addOption(flagOption("writeConfig").conflicts(["accountJwt", "json"]));
}

export const showsSite = ({ site, accountJwt, writeConfig }: ShowSiteFlags): boolean =>
  site === true || accountJwt !== undefined || writeConfig !== undefined;

export const showSite = (command: Command, snapshot: string, flags: ShowSiteFlags): Promise<void> =>
  flags.writeConfig === undefined
    ? describe(command, snapshot, flags)
    : write(command, snapshot, flags, flags.writeConfig);

function write(command: Command, snapshot: string, { at, ...flags }: ShowSiteFlags, directory: string): Promise<void> {
  return performCommand(command, {
    call: async () => {
      const { describeSite } = await import("../maintenance/inspect/describe-snapshot.ts");
      const { timeBeforeLoss } = await import("../restore/site/select-site.ts");
      const { configFiles, writeConfigs } = await import("../maintenance/server-configs/write-configs.ts");
      const repository = await openRepositoryFromFlags(flags);
      // As for a restore, "latest" is not a backup of servers that were started after the loss.
      const moment = at ?? (snapshot === "latest" ? await timeBeforeLoss(repository) : undefined);
      const { site, entries } = await describeSite(repository, { snapshot, at: moment });
      return await writeConfigs(directory, configFiles(site, entries));
    },
    renderer: { text: (files) => printWrittenConfigs(directory, files) },
  });
}

function describe(command: Command, snapshot: string, { at, accountJwt, ...flags }: ShowSiteFlags): Promise<void> {
  return performCommand(command, {
    endsWithReader: true,
    call: async () => {
      const { accountJwtOf, describeSite } = await import("../maintenance/inspect/describe-snapshot.ts");
      const described = await describeSite(await openRepositoryFromFlags(flags), { snapshot, at });
      return { ...described, jwt: accountJwt === undefined ? undefined : accountJwtOf(described.site, accountJwt) };
    },
    renderer: {
      text: ({ site, entries, jwt }) => (jwt === undefined ? printSite(site, entries) : writeStdout(`${jwt}\n`)),
      json: ({ site }, exitCode) =>
        printSummary("show", exitCode, { streams: [], unreleased_losses: [], restores: [], site: siteJson(site) }),
    },
  });
}
