import type { Command } from "commander";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { action, hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { ReleasePlan } from "../../maintenance/release/release-stream.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { formatConsumerNames } from "../../restore/plan/consumer-names.ts";
import { releaseJson } from "../../results/repository-json.ts";
import { countText, shortNameList, timeText } from "../../text/text.ts";
import { shownName } from "../../text/visible-text.ts";
import { flagOption } from "../options/flag-option.ts";
import { withholdAmbiguousConnection } from "../options/hint-connection.ts";
import { printMoments, snapshotName } from "../options/moments.ts";
import { openRepositoryFromFlags } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { dryRunOption, jsonOption } from "../options/shared-options.ts";
import { passSiteOptions } from "../options/site-options.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { suggest } from "../output/suggest.ts";
import { performCommand } from "../perform-command.ts";
import type { DryRunFlags } from "../run-command.ts";
import { tool } from "../version.ts";

type Flags = RepositoryFlags & DryRunFlags & { readonly copyNames?: readonly string[] };

export function registerHold(parent: Command): void {
  const command = addRepositoryOptions(
    parent.command("hold").argument("<snapshot>", "", snapshotName).summary("protect a snapshot from deletion"),
  )
    .addOption(dryRunOption("show which snapshot would be protected, without changing anything"))
    .addOption(jsonOption())
    .addHelpText("after", examples("hold latest -r /backups/nats", "hold 20261218T1736", "hold 2026-12-18T18:00:00Z"));
  command.action((wanted: string, { dryRun = false, ...flags }: Flags) =>
    performCommand(command, {
      call: async () => {
        const { holdSnapshots } = await import("../../maintenance/release/hold-snapshots.ts");
        return await holdSnapshots(await openRepositoryFromFlags(flags), wanted, { dryRun });
      },
      renderer: {
        text: (ids) => {
          for (const id of ids) {
            printText(
              dryRun
                ? `Would place a hold on snapshot ${id} to protect it from deletion.\n`
                : suggest(
                    hintWith`Placed a hold on snapshot ${id} to protect it from deletion.\nTo remove the hold, run: ${suggested`relight release ${id}`}\n`,
                  ),
            );
          }
        },
        json: (ids, exitCode) =>
          printSummary("hold", exitCode, {
            dry_run: dryRun,
            snapshot: ids.at(-1) ?? "",
            snapshots: ids.length > 1 ? ids : undefined,
          }),
      },
    }),
  );
}

export function registerRelease(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("release")
      .argument("[snapshot|stream]", "", shownName)
      .summary("remove a hold, or accept a stream's data loss")
      .description(
        "Allows retention to delete protected backups.\n" +
          "For a snapshot, removes the hold placed by `relight hold`. For a stream (ORDERS or APP/ORDERS), accepts the data\n" +
          "loss, so that retention can delete the backups from before the stream was deleted, recreated, rolled back or lost\n" +
          "messages. It also releases the last backup of an excluded stream, and the saved positions of deleted or recreated\n" +
          "consumers, and clears warnings about missed messages. No other command releases these backups.\n" +
          "For a snapshot that `relight site move` set aside, clears the warning.",
      ),
  )
    .addOption(flagOption("lostIn"))
    .addOption(dryRunOption("show which backups would no longer be protected from deletion"))
    .addOption(jsonOption())
    .addHelpText("after", examples("release 20261218T1736 -r /backups/nats", "release ORDERS --dry-run"));
  passSiteOptions(command).action(
    (wanted: string | undefined, { dryRun = false, lost, ...flags }: Flags & { readonly lost?: string }) =>
      lost
        ? releaseIncident(command, { lost, among: wanted ? [wanted] : [], dryRun }, flags)
        : performCommand(command, {
            call: async () => {
              if (wanted === undefined)
                throw new RelightError("USAGE", `specify a snapshot, a stream, or ${Flag.lost} with an incident ID`);
              const repository = await openRepositoryFromFlags(flags);
              const released = await release(repository, wanted, dryRun);
              if (dryRun && "entry" in released)
                await withholdAmbiguousConnection(command, [repository], [released.entry.account]);
              return released;
            },
            renderer: {
              text: (released) =>
                "ids" in released
                  ? printReleasedSnapshots(released, dryRun, flags.copyNames)
                  : printReleasedStream(released, dryRun),
              json: (released, exitCode) => {
                const what = "ids" in released ? { snapshot: released.ids.at(-1) ?? "" } : releaseJson(released);
                printSummary("release", exitCode, { dry_run: dryRun, ...what });
              },
            },
          }),
  );
}

interface ReleasedSnapshots {
  readonly ids: readonly string[];
  readonly isSetAside?: true;
}

async function release(
  repository: Repository,
  wanted: string,
  dryRun: boolean,
): Promise<ReleasedSnapshots | ReleasePlan> {
  const { namesSnapshot, releaseSnapshots } = await import("../../maintenance/release/hold-snapshots.ts");
  if (await namesSnapshot(repository, wanted)) {
    const snapshot = snapshotName(wanted);
    printMoments();
    const { releaseSetAside } = await import("../../maintenance/release/release-set-aside.ts");
    const setAside = await releaseSetAside(repository, snapshot, { dryRun });
    if (setAside !== undefined) return { ids: [setAside], isSetAside: true };
    return { ids: await releaseSnapshots(repository, snapshot, { dryRun }) };
  }
  const { planRelease, releaseStream } = await import("../../maintenance/release/release-stream.ts");
  return await (dryRun ? planRelease(repository, wanted) : releaseStream(repository, wanted, { tool }));
}

function releaseIncident(
  command: Command,
  { lost, among, dryRun }: { readonly lost: string; readonly among: readonly string[]; readonly dryRun: boolean },
  flags: RepositoryFlags,
): Promise<void> {
  return performCommand(command, {
    call: async () => {
      const { streamsToRelease } = await import("../../maintenance/overview/lost-streams.ts");
      const { planReleases, releaseStreams } = await import("../../maintenance/release/release-stream.ts");
      const repository = await openRepositoryFromFlags(flags);
      await withholdAmbiguousConnection(command, [repository]);
      const keys = await streamsToRelease(repository, lost, among);
      return await (dryRun ? planReleases(repository, keys) : releaseStreams(repository, keys, { tool }));
    },
    renderer: {
      text: (plans) => {
        const messages = plans.flatMap(({ kept }) => kept).reduce((sum, one) => sum + one.messages, 0);
        const names = shortNameList(plans.map(({ entry }) => keyOf(entry)));
        const what = `${countText(plans.length, "stream")} (${countText(messages, "message")})`;
        printText(
          `${dryRun ? "Would apply normal retention" : "Normal retention applies"} again to the backups of ${what}: ${names}\n`,
        );
        printClearedAlarms(plans.length === 1 ? names : "these streams", dryRun);
      },
      json: (plans, exitCode) =>
        printSummary("release", exitCode, { dry_run: dryRun, streams: plans.map(releaseJson) }),
    },
  });
}

/** An excluded stream, or one that was restored, has backups to release but no alarm. */
function printClearedAlarms(streams: string, dryRun: boolean): void {
  printText(`${dryRun ? "Would clear" : "Cleared"} any data loss alarms for ${streams}.\n`);
}

function printReleasedSnapshots(
  { ids, isSetAside }: ReleasedSnapshots,
  dryRun: boolean,
  copyNames: readonly string[] = [],
): void {
  const outcome = isSetAside
    ? `${dryRun ? "Would clear" : "Cleared"} the warning about the backups that were set aside with`
    : `${dryRun ? "Would release" : "Released"} the hold on`;
  for (const id of ids) {
    printText(`${outcome} snapshot ${id}.\n`);
    for (const name of isSetAside ? [] : copyNames) {
      const release = suggested`relight release ${id} --copy ${name}`;
      printText(suggest(hintWith`If the hold has reached copy ${name}, release it there too: ${release}\n`));
    }
  }
}

function printReleasedStream(plan: ReleasePlan, dryRun: boolean): void {
  const { entry, kept, isGone, consumers, backlogs = [], removed, isUncompared } = plan;
  const { account, stream } = entry;
  const who = consumers && formatConsumerNames(consumers.map((name) => ({ name })));
  if (who)
    printText(`${dryRun ? "Would release" : "Released"} the saved position of ${who} on ${account}/${stream}.\n`);
  for (const { consumer } of backlogs)
    printText(`${dryRun ? "Would clear" : "Cleared"} the warning about messages that consumer "${consumer}" missed.\n`);
  if (removed) printText(`${dryRun ? "Would accept" : "Accepted"} the removal of ${countText(removed, "message")}.\n`);
  if (isUncompared)
    printText(`${dryRun ? "Would clear" : "Cleared"} the warning about the missed check for data loss.\n`);
  if (backlogs.length > 0 || removed)
    printText(
      "The warning returns if more messages are missed. To turn it off, list the stream under expect_purges.\n",
    );
  if (kept.length === 0) {
    if (!who && !removed && !isUncompared && backlogs.length === 0)
      printText(`Nothing to release: ${stream} has no backups retained after a data loss.\n`);
    return;
  }
  printText(
    `${dryRun ? "Would apply normal retention" : "Normal retention applies"} again to these backups of ${account}/${stream}:\n`,
  );
  for (const { takenAt, messages, reason } of kept) {
    printText(
      `  Backup of ${timeText(takenAt)} (${countText(messages, "message")}), kept because ${reason.replace(/^it /, "the stream ")}\n`,
    );
  }
  printClearedAlarms(keyOf(entry), dryRun);
  const restore = suggested`relight restore latest ${account}/${stream} --at ${kept[0]?.takenAt} --as ${isGone ? undefined : `${stream}_BEFORE`}`;
  printText(
    dryRun
      ? suggest(hintWith`To restore the backup before releasing it, run: ${action("recover", account, restore)}\n`)
      : "`relight forget` can now delete these backups. Run `relight prune` afterwards to free the space.\n",
  );
}
