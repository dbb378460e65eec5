import type { Command } from "commander";
import { ExitCode, hintOf, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { incidentText } from "../../maintenance/overview/incident-text.ts";
import { notCheckedText, replicaChecks } from "../../maintenance/overview/replica-checks.ts";
import { LeaseObjects } from "../../repository/leases/lease-objects.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Hold } from "../../repository/retention/holds.ts";
import { readOnlyStore } from "../../repository/store/guarded-store.ts";
import { holdJson } from "../../results/holds-json.ts";
import { type Status, statusJson } from "../../results/status-json.ts";
import type { Context } from "../../system/context.ts";
import { countText, foldByCause, shortNameList, timeText } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import type { AlarmRow, PageState } from "../../web/server/api.ts";
import { titleOf } from "../../web/server/documents/problems.ts";
import { whereaboutsInShell } from "../options/hint-args.ts";
import { withholdAmbiguousConnection } from "../options/hint-connection.ts";
import { enterSite, type OpenSites, openSites } from "../options/open-sites.ts";
import {
  addRepositoryOptions,
  examples,
  openWhole,
  type RepositoryFlags,
  trustOf,
} from "../options/repository-options.ts";
import { jsonOption } from "../options/shared-options.ts";
import { siteNameOf } from "../options/site-choice.ts";
import { summarizeHolds } from "../output/holds-report.ts";
import { printSummary, printText } from "../output/print-text.ts";
import type { Renderer } from "../output/renderer.ts";
import { printSiteHeading } from "../output/site-notices.ts";
import { suggest } from "../output/suggest.ts";
import { performCommand } from "../perform-command.ts";

const exitCodes: Readonly<Record<PageState, ExitCode>> = {
  safe: ExitCode.ok,
  late: ExitCode.incomplete,
  wrong: ExitCode.failed,
};

export function registerStatus(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("status")
      .summary("show backup health and active alarms")
      .description(
        "Shows a backup health summary and all active alarms, with steps to resolve them. Reads only the repository, so it\n" +
          "works even when the agent or the servers are down. For server health, use `relight cluster status`.",
      ),
  )
    .addOption(jsonOption())
    .addHelpText(
      "after",
      examples("status -r /backups/nats", "status --json") +
        "\nExit codes: 0 healthy, 1 critical alarm, 3 warnings only, 10 repository not found, 12 wrong password.\n",
    );
  command.action(async (flags: RepositoryFlags) => {
    // The exit code matters also to somebody who reads only the first line, so this does not end with its reader.
    await performCommand(command, {
      exitCode: (sites: readonly SiteStatus[]) => exitCodes[worstOf(sites).status.state],
      renderer,
      call: async (context): Promise<readonly SiteStatus[]> => {
        if (!flags.repository && !process.env.RELIGHT_REPOSITORY) {
          throw new RelightError("USAGE", "no repository specified", {
            hint: hintWith`Pass -r <location>, or set RELIGHT_REPOSITORY or RELIGHT_CONFIG. For server health, run: ${suggested`relight cluster status`}`,
          });
        }
        const { RepositoryView } = await import("../../agent/repository-view.ts");
        const { overviewDocument } = await import("../../web/server/documents/overview-document.ts");
        const { stoppedAgent } = await import("../../web/server/documents/stopped-agent.ts");
        const { readHolds } = await import("../../repository/retention/holds.ts");
        const { sites, areMany, showsNames } = await sitesToShow(context, flags);
        // Without a typed connection, an alarm gets the one that the agent recorded for its account.
        const isWithheld = await withholdAmbiguousConnection(command, sites);
        return await Array.fromAsync(sites, async (repository) => {
          const site = showsNames ? repository.site.name : undefined;
          const view = new RepositoryView(
            repository,
            () => ({
              ...whereaboutsInShell(command),
              ...(isWithheld && { connection: [] }),
              ...(site && { siteName: site }),
              // With several sites, the name tells the reader which one a command changes.
              suppliedSite: areMany || flags.site ? undefined : flags.siteSigns?.name,
            }),
            { ...context, fileTargets: flags.fileTargets },
          );
          await view.refresh();
          const { facts, now, whereabouts } = view;
          const status = overviewDocument({
            facts,
            now,
            whereabouts,
            address: repository.store.address,
            trouble: undefined,
            // Only the page's graphs need the older snapshots.
            histories: { since: "", pointsOf: () => [], bytesOf: () => null },
          });
          const isRetired = facts.standing?.retired !== undefined;
          const lease = isRetired ? undefined : await new LeaseObjects(repository.store).lastHeld(now);
          const stopped = stoppedAgent(lease, facts, status.alarms);
          const replaced = await describeReplacement(repository, flags);
          return {
            site,
            areMany,
            notice: replaced ?? stopped?.notice,
            status: {
              ...status,
              ...(replaced && { state: "wrong" }),
              alarms: stopped?.alarms ?? status.alarms,
              replicas: replicaChecks(facts),
            },
            holds: await readHolds(repository, now),
            isRetired,
          };
        });
      },
    });
  });
}

/** This host stores no backup in a replaced repository, so no alarm in that repository can say so. */
async function describeReplacement(repository: Repository, flags: RepositoryFlags): Promise<string | undefined> {
  const refusal = await (await trustOf(flags)).findRefusal(repository);
  if (refusal?.code !== "REPOSITORY_CHANGED") return undefined;
  return `Critical: this host refuses to back up, because ${refusal.message}.\n  ${suggest(hintOf(refusal))}`;
}

/** The agent's file may be that of a site which has never been backed up. Another site's streams must not stand in. */
async function sitesToShow(context: Context, flags: RepositoryFlags): Promise<Omit<OpenSites, "whole">> {
  const { connections } = flags.siteSigns ?? {};
  if (!connections || siteNameOf(flags) !== undefined) return await openSites(flags, { wrap: readOnlyStore });
  const { siteOfFile } = await import("../../agent/configured-site.ts");
  const whole = await openWhole(flags, { wrap: readOnlyStore });
  const { site, areMany } = await siteOfFile(context, whole, connections);
  return { sites: [await enterSite(whole.ofSite(site), areMany)], areMany, showsNames: areMany };
}

interface SiteStatus {
  /** Set if the repository has several, or a named one. */
  readonly site: string | undefined;
  readonly areMany: boolean;
  /** Set if the agent has stopped, or the repository was replaced. It comes before the headline. */
  readonly notice: string | undefined;
  readonly status: Status;
  readonly holds: readonly Hold[];
  readonly isRetired: boolean;
}

const worstOf = (sites: readonly SiteStatus[]): SiteStatus =>
  ["wrong", "late", "safe"].flatMap(
    (state) =>
      sites
        .toSorted((a, b) => Number(a.isRetired) - Number(b.isRetired))
        .find(({ status }) => status.state === state) ?? [],
  )[0] as SiteStatus;

const renderer: Renderer<readonly SiteStatus[]> = {
  text: (sites) => {
    const questions = new Set<string>();
    for (const [index, { site, areMany, notice, status, holds }] of sites.entries()) {
      if (site !== undefined && areMany) printSiteHeading(site, index);
      if (notice) printText(`${notice}\n`);
      // Both sides of a claim have its alarm.
      printStatus({ ...status, alarms: status.alarms.filter(({ id }) => !questions.has(id)) }, holds);
      if (status.alarms.some(({ id }) => questions.has(id))) printText("Resolve the site conflict described above.\n");
      for (const { id, kind } of status.alarms) if (kind === "site") questions.add(id);
    }
  },
  json: (sites, exitCode) => {
    const { site, notice, status, holds } = worstOf(sites);
    const headline = notice ? [notice, ...status.headline] : status.headline;
    const all = sites.length > 1 ? sites.map((one) => ({ site: one.site ?? "", state: one.status.state })) : undefined;
    printSummary("status", exitCode, {
      ...statusJson({ ...status, headline }),
      holds: holds.map(holdJson),
      site,
      sites: all,
    });
  },
};

const maxShown = 10;

const subjectOf = ({ account, accountName, stream }: AlarmRow): string =>
  `${accountName ?? account}${stream === null ? "" : `/${stream}`}`;

/** Qualifies the stream in the headline as ACCOUNT/STREAM. A server without accounts has only $G, which adds nothing. */
function titleWithAccount(title: string, alarms: readonly AlarmRow[]): string {
  const [worst] = alarms;
  if (!worst?.stream || !worst.account || worst.account === "$G" || title !== titleOf(worst, alarms)) return title;
  return titleOf(worst, alarms, subjectOf(worst));
}

const maxNotes = 3;

function printStatus(status: Status, holds: readonly Hold[]): void {
  const { at, headline, shards, copies, alarms, notes, replicas = [] } = status;
  const problems = [...Map.groupBy(alarms, ({ id, incident = id }) => incident).values()].flatMap((group) =>
    group[0]?.incident ? { ...group[0], text: incidentText(group) } : group,
  );
  const [worst, ...others] = foldByCause(problems, ({ kind, account, cause, cure: hint }) =>
    account ? `${kind} ${cause} ${hint}` : undefined,
  );
  const details = ({ fault: { text, since, cure: hint }, same }: (typeof others)[number]): string =>
    [
      `${text}\n`,
      same.length > 0 ? `  Also affects ${shortNameList(same.map(subjectOf).sort())}.\n` : "",
      since < at
        ? `  Since ${timeText(since)} (${spanText(Date.parse(at) - Date.parse(since), { inWords: true })} ago).\n`
        : "",
      `  ${suggest(hint)}\n`,
    ].join("");
  const [first = "", ...rest] = headline;
  printText(`${titleWithAccount(first, alarms)}\n`);
  // The title counts all streams with the worst alarm's kind, so their problems belong under it.
  const { titled = [], unrelated = [] } = Object.groupBy(others.slice(0, maxShown), ({ fault }) =>
    fault.kind === worst?.fault.kind && fault.state === worst.fault.state ? "titled" : "unrelated",
  );
  for (const problem of worst ? [worst, ...titled] : []) printText(`  ${details(problem)}`);
  for (const sentence of rest) printText(`${suggest(sentence)}\n`);
  for (const { text } of copies) printText(`${text}\n`);
  const notChecked = notCheckedText(replicas);
  if (notChecked) printText(`${notChecked}\n`);
  if (holds.length > 0)
    printText(suggest(hintWith`${summarizeHolds(holds)} For details: ${suggested`relight snapshots`}\n`));
  for (const one of unrelated) printText(`\n${one.fault.state === "wrong" ? "Critical" : "Warning"}: ${details(one)}`);
  if (others.length > maxShown)
    printText(`\n${countText(others.length - maxShown, "more problem")} not shown. Use ${Flag.json} to list all.\n`);
  if (notes.length > 0) printText("\n");
  for (const { text, hint } of notes.slice(0, maxNotes)) printText(`Note: ${text}.\n  ${suggest(hint)}\n`);
  if (notes.length > maxNotes)
    printText(`${countText(notes.length - maxNotes, "more note")} not shown. Use ${Flag.json} to list all.\n`);
  if (shards.length > 0) printText("\n");
  for (const { shard, isRunning, host, seenAt, streams } of shards) {
    const last = seenAt === null ? "never started" : `not running since ${timeText(seenAt)}`;
    printText(
      `Shard ${shard}: ${countText(streams, "stream")}, ${isRunning ? `running on ${host ?? "a new host"}` : last}\n`,
    );
  }
}
