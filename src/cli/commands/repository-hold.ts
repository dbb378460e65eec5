import type { Command } from "commander";
import { ExitCode } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { Repository } from "../../repository/repository.ts";
import { exactEntries, keyOf } from "../../repository/snapshots/latest-entries.ts";
import { timeIn } from "../../repository/snapshots/times.ts";
import { releaseJson } from "../../results/repository-json.ts";
import { countText } from "../../text/text.ts";
import { shownName } from "../../text/visible-text.ts";
import { printMoments, snapshotName } from "../options/moments.ts";
import { addRepositoryOptions, examples, openRepository, type RepositoryFlags } from "../options/repository-options.ts";
import { passSiteOptions } from "../options/site-options.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { suggest } from "../output/suggest.ts";
import { type DryRunFlags, runCommand } from "../run-command.ts";
import { tool } from "../version.ts";

type Flags = RepositoryFlags & DryRunFlags;

export function registerHold(parent: Command): void {
  const command = addRepositoryOptions(
    parent.command("hold").argument("<snapshot>", "", snapshotName).summary("protect a snapshot from `forget`"),
  )
    .option("--dry-run", "say which snapshot would be held; change nothing")
    .option("--json", "one JSON document on stdout")
    .addHelpText("after", examples("hold latest -r /backups/nats", "hold 20261218T1736", "hold 2026-12-18T18:00:00Z"));
  command.action(async (wanted: string, { dryRun = false, json, ...flags }: Flags) => {
    await runCommand(command, {}, async () => {
      const { holdSnapshot, idsToHold } = await import("../../repository/retention/holds.ts");
      const repository = await openRepository(flags);
      const ids = await Array.fromAsync(await idsToHold(repository, wanted), (id) =>
        holdSnapshot(repository, id, { dryRun }),
      );
      const held = { snapshot: ids.at(-1) ?? "", snapshots: ids.length > 1 ? ids : undefined };
      if (json) return printSummary("hold", ExitCode.ok, { dry_run: dryRun, ...held });
      for (const id of ids)
        printText(
          dryRun
            ? `Would hold ${id}.\n`
            : suggest(`Held ${id}. To end the hold: ${shellCommand`relight release ${id}`}\n`),
        );
      return ExitCode.ok;
    });
  });
}

export function registerRelease(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("release")
      .argument("<snapshot|stream>", "", shownName)
      .summary("give up a hold, or the last backup before a loss")
      .description(
        "For a snapshot, ends `relight hold`. For a stream (ORDERS or APP/ORDERS), gives up the backups that are kept because it was\n" +
          "deleted, was created anew, went back or lost messages. No other command gives those up.",
      ),
  )
    .option("--dry-run", "say what would be given up; change nothing")
    .option("--json", "one JSON document on stdout")
    .addHelpText("after", examples("release 20261218T1736 -r /backups/nats", "release ORDERS --dry-run"));
  passSiteOptions(command).action(async (wanted: string, { dryRun = false, json, ...flags }: Flags) => {
    await runCommand(command, {}, async () => {
      const repository = await openRepository(flags);
      if (await isSnapshot(repository, wanted)) {
        const snapshot = snapshotName(wanted);
        printMoments();
        const { heldSnapshots, idsToHold, releaseSnapshot } = await import("../../repository/retention/holds.ts");
        const held = await heldSnapshots(repository);
        const named = (await idsToHold(repository, snapshot)).filter((id) => held.has(id));
        const ids = await Array.fromAsync(named.length > 0 ? named : [snapshot], (id) =>
          releaseSnapshot(repository, id, { dryRun }),
        );
        if (json) return printSummary("release", ExitCode.ok, { dry_run: dryRun, snapshot: ids.at(-1) ?? "" });
        for (const id of ids)
          printText(`${dryRun ? "Would release" : "Released"} ${id}: \`relight forget\` may delete it.\n`);
        return ExitCode.ok;
      }
      const { planRelease, releaseStream } = await import("../../maintenance/release/release-stream.ts");
      const plan = await (dryRun ? planRelease(repository, wanted) : releaseStream(repository, wanted, { tool }));
      const { entry, kept } = plan;
      if (json) return printSummary("release", ExitCode.ok, { dry_run: dryRun, ...releaseJson(plan) });
      if (kept.length === 0) {
        printText(`Nothing to release: no earlier ${entry.stream} is kept.\n`);
        return ExitCode.ok;
      }
      printText(`${dryRun ? "Would release" : "Released"} the kept backups of ${entry.account}/${entry.stream}:\n`);
      for (const { takenAt, messages, reason } of kept) {
        printText(`  ${countText(messages, "message")} as of ${takenAt}: ${reason}\n`);
      }
      printText(
        dryRun
          ? suggest(
              `To restore it first: ${shellCommand`relight restore latest ${entry.account}/${entry.stream} --at ${kept[0]?.takenAt} --as ${plan.isGone ? undefined : `${entry.stream}_BEFORE`}`}\n`,
            )
          : "`relight forget` may delete the snapshots that have them, and `relight prune` then frees the space.\n",
      );
      return ExitCode.ok;
    });
  });
}

/** A stream's name can look like a snapshot's id, unless it includes its account. A stream named "today" wins. */
async function isSnapshot(repository: Repository, name: string): Promise<boolean> {
  if (/^(?:latest|\d[0-9a-fTZ.-]*)$/.test(name)) return true;
  if (!timeIn(name)) return false;
  const entries = await exactEntries(repository);
  return ![...entries.values()].some((entry) => entry.stream === name || keyOf(entry) === name);
}
