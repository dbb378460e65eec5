import type { Command } from "commander";
import { ExitCode, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { serversText } from "../../jetstream/seen-server.ts";
import type { Removal } from "../../maintenance/sites/change-site.ts";
import type { SiteRow } from "../../maintenance/sites/list-sites.ts";
import { countText, formatBytes, groupDigits, nameList, shortNameList } from "../../text/text.ts";
import { confirm } from "../confirm.ts";
import { addConnectionOptions, systemFlags } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { addRepositoryOptions, examples, openWhole, type RepositoryFlags } from "../options/repository-options.ts";
import { dryRunOption, jsonOption, yesOption } from "../options/shared-options.ts";
import { addSiteOptions, checkSiteFlags, usesSite } from "../options/site-options.ts";
import { parseSiteName } from "../options/values.ts";
import { printSetAside } from "../output/losses.ts";
import { printSummary, printText, warnOnce } from "../output/print-text.ts";
import { printQuestions, questionsJson } from "../output/site-notices.ts";
import { suggest } from "../output/suggest.ts";
import { renderTable } from "../output/table.ts";
import { type CommandContext, performCommand } from "../perform-command.ts";
import type { DryRunFlags } from "../run-command.ts";

interface Flags extends RepositoryFlags, DryRunFlags {
  readonly yes?: boolean;
  readonly to?: string;
}

export function registerSite(parent: Command): void {
  const site = parent.command("site").description("manage the sites (NATS deployments) in a repository");
  registerList(site);
  registerKeep(site);
  registerMove(site);
  registerRename(site);
  registerRemove(site);
}

function registerList(parent: Command): void {
  const command = addRepositoryOptions(
    parent.command("ls").alias("list").description("list the sites and their servers"),
  )
    .addOption(jsonOption())
    .addHelpText("after", examples("site ls -r /backups/nats"));
  command.action((flags: Flags) =>
    performCommand(command, {
      endsWithReader: true,
      call: async () => (await import("../../maintenance/sites/list-sites.ts")).listSites(await openWhole(flags)),
      renderer: {
        text: ({ sites }) => {
          const columns = ["Site", "Last backup (UTC)", "Streams", { title: "Snapshots", dropOrder: 1 }, "Servers"];
          printText(renderTable(columns, sites.map(rowOf)));
        },
        remarks: ({ questions }) => printQuestions(questions),
        json: ({ sites, questions }, exitCode) =>
          printSummary("site ls", exitCode, {
            ...questionsJson(questions),
            sites: sites.map(({ lastBackup, servers, ...site }) => ({
              ...site,
              last_backup: lastBackup,
              servers: servers.map(({ name, cluster, addresses }) => ({ name, cluster, addresses })),
            })),
          }),
      },
    }),
  );
}

const rowOf = ({ name, lastBackup, streams, snapshots, servers }: SiteRow): readonly string[] => [
  name,
  lastBackup?.slice(0, 19) ?? "never",
  groupDigits(streams),
  groupDigits(snapshots),
  serversText(servers),
];

function registerKeep(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("keep")
      .argument("<site>", "", parseSiteName)
      .summary("confirm that a site stays on its current servers")
      .description(
        "Resolves a site conflict by confirming that the site stays on its current servers. Other servers that claim to be\n" +
          "this site remain a separate site and keep their backups. No server is contacted and no backup is changed.",
      ),
  )
    .addOption(dryRunOption("show the result without changing anything"))
    .addOption(jsonOption())
    .addHelpText("after", examples("site keep prod -r /backups/nats"));
  command.action((name: string, { dryRun = false, ...flags }: Flags) =>
    performCommand(command, {
      call: async () => {
        const { keepSite } = await import("../../maintenance/sites/keep-site.ts");
        return await keepSite(await openWhole(flags), { name, dryRun });
      },
      renderer: {
        text: ({ servers, answered, dismissed }) => {
          if (answered === 0) return printText(`Site ${name} has no unresolved conflicts. Servers: ${servers}.\n`);
          printText(`Site ${name} ${dryRun ? "would stay" : "stays"} on ${servers}.\n`);
          if (dismissed.length > 0) printText(`The snapshots of ${nameList(dismissed)} remain in the repository.\n`);
        },
        json: (kept, exitCode) => printSummary("site keep", exitCode, { dry_run: dryRun, site: name, ...kept }),
      },
    }),
  );
}

function registerMove(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("move")
      .argument("<site>", "", parseSiteName)
      .summary("record that a site has moved to new servers")
      .description(
        "Assigns the site to the servers you connect to. Their backups continue the site's history, and any data missing\n" +
          "from them is reported as lost. The old servers cannot reclaim the site. No backup is deleted and no stream is changed.",
      ),
  )
    .addOption(flagOption("toOtherSite"))
    .addOption(yesOption())
    .addOption(dryRunOption("show the result without changing anything"))
    .addOption(jsonOption())
    .addHelpText(
      "after",
      examples("site move prod -s nats://new-host:4222 -r /backups/nats", "site move prod --to prod-2"),
    );
  addSiteOptions(addConnectionOptions(command), "on-request").action(
    (site: string, { dryRun = false, ...flags }: Flags) =>
      performCommand(command, {
        validate: () => checkSiteFlags(command),
        call: (context) => move(context, site, { ...flags, dryRun }),
        renderer: {
          text: ({ servers, replaced, setAside, stillAside, unrestorable, unmerged }) => {
            printText(`${dryRun ? "Would move" : "Moved"} site ${site} to ${servers}.\n`);
            if (replaced.length > 0) printText(`The snapshots of ${nameList(replaced)} remain in the repository.\n`);
            if (setAside > 0) {
              printText(
                `${dryRun ? "Would set" : "Set"} aside ${countText(setAside, "snapshot")} of ${site} taken from other servers. Undo ignores set-aside snapshots, but you can still list them and restore them by ID.\n`,
              );
            }
            if (unrestorable.length > 0) warnOnce(unrestorableText(unrestorable));
            printSetAside(unmerged);
            if (stillAside) warnOnce(stillAsideText(site, stillAside));
            if (!dryRun && (stillAside || replaced.length + setAside > 0))
              printText(
                `Run a backup now so that \`latest\` refers to the newest backup of site ${site} on its new servers.\n`,
              );
          },
          json: ({ setAside, stillAside, unmerged: _unmerged, ...moved }, exitCode) =>
            printSummary("site move", exitCode, {
              dry_run: dryRun,
              site,
              ...moved,
              set_aside: setAside,
              still_aside: stillAside,
            }),
        },
      }),
  );
}

const unrestorableText = (streams: readonly string[]): string =>
  `messages of ${shortNameList(streams)} that are only in the old servers' continuous backup cannot be restored after the move`;

const stillAsideText = (site: string, id: string): string =>
  `backups of these servers were set aside by an earlier move and remain set aside. They are ignored by undo and by data loss detection for site ${site}. ${suggest(hintWith`To inspect the most recent one, run: ${suggested`relight show ${id}`}`)}`;

async function move(context: CommandContext, name: string, flags: Flags) {
  const { command, signal, use } = context;
  const { moveSite } = await import("../../maintenance/sites/move-site.ts");
  const repository = await openWhole(flags);
  const agree = (doubt: string): Promise<void> => ask([doubt], flags, signal);
  const request = { name, dryRun: flags.dryRun ?? false, agree };
  if (flags.to !== undefined) return await moveSite(context, repository, { ...request, to: flags.to });
  // The system account is enough: the other accounts may not be back yet.
  if (Object.values(systemFlags(command)).some(Boolean)) command.setOptionValue("allAccounts", true);
  const servers = usesSite(command)
    ? use(await (await import("../open-site.ts")).openSite(command, signal))
    : use(await (await import("../open-session.ts")).openAccountSessions(command, signal)).sessions;
  return await moveSite(context, repository, { ...request, to: servers });
}

function registerRename(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("rename")
      .argument("<site>", "", parseSiteName)
      .argument("<new-name>", "", parseSiteName)
      .description("rename a site"),
  )
    .addOption(dryRunOption("validate the names without renaming the site"))
    .addOption(jsonOption())
    .addHelpText("after", examples("site rename nats-0 prod -r /backups/nats"));
  command.action((name: string, newName: string, { dryRun = false, ...flags }: Flags) =>
    performCommand(command, {
      call: async () => {
        const { renameSite } = await import("../../maintenance/sites/change-site.ts");
        await renameSite(await openWhole(flags), { name, newName, dryRun });
      },
      renderer: {
        text: () => printText(`${dryRun ? "Would rename" : "Renamed"} site ${name} to ${newName}.\n`),
        json: (_, exitCode) => printSummary("site rename", exitCode, { dry_run: dryRun, site: newName }),
      },
    }),
  );
}

function registerRemove(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("remove")
      .alias("rm")
      .argument("<site>", "", parseSiteName)
      .summary("delete all backups of a site")
      .description(
        "Deletes all backups of a site, for example a staging system that was backed up by mistake. Asks for confirmation.",
      ),
  )
    .addOption(yesOption())
    .addOption(dryRunOption("show what would be deleted without deleting anything"))
    .addOption(jsonOption())
    .addHelpText("after", examples("site remove staging -r /backups/nats"));
  command.action((name: string, { dryRun = false, ...flags }: Flags) => {
    const sizeOf = ({ snapshots, bytes }: Removal): string =>
      `${countText(snapshots, "snapshot")}, ${formatBytes(bytes)}`;
    return performCommand(command, {
      call: async (context) => {
        const { removeSite } = await import("../../maintenance/sites/change-site.ts");
        const agree = (removal: Removal): Promise<void> =>
          ask([`All backups of site ${name} will be permanently deleted (${sizeOf(removal)}).`], flags, context.signal);
        return await removeSite(context, await openWhole(flags), { name, dryRun, agree });
      },
      exitCode: ({ kept }) => (kept > 0 ? ExitCode.incomplete : ExitCode.ok),
      renderer: {
        text: (removal) =>
          printText(
            removal.kept > 0
              ? `Failed to delete ${countText(removal.kept, "object")} of site ${name} (locked or permission denied).\n`
              : `${dryRun ? "Would remove" : "Removed"} site ${name}: ${sizeOf(removal)}\n`,
          ),
        json: (removal, exitCode) => printSummary("site remove", exitCode, { dry_run: dryRun, site: name, ...removal }),
      },
    });
  });
}

/** Throws USAGE without a terminal, and CANCELLED. */
async function ask(lines: readonly string[], { yes }: Flags, signal: AbortSignal): Promise<void> {
  if (yes) return;
  if (!process.stdin.isTTY) {
    throw new RelightError(
      "USAGE",
      `confirmation is required, but stdin is not a terminal. Nothing was changed.\n${lines.join("\n")}`,
      {
        hint: `Pass ${Flag.yes} to confirm.`,
      },
    );
  }
  if (!(await confirm(lines, signal))) throw new RelightError("CANCELLED", "nothing was changed");
}
