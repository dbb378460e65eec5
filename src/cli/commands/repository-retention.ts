import type { Command } from "commander";
import { ExitCode, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { Repository } from "../../repository/repository.ts";
import type { ForgetPolicy } from "../../repository/retention/forget.ts";
import type { PruneResult } from "../../repository/retention/prune.ts";
import { findSnapshot } from "../../repository/snapshots/find-snapshot.ts";
import { timeIn } from "../../repository/snapshots/times.ts";
import { errorJson } from "../../results/error-json.ts";
import type { Summary } from "../../results/summary-json.ts";
import { countText, formatBytes } from "../../text/text.ts";
import { ambiguousUnit, durationWords } from "../../time/duration.ts";
import { flagOption } from "../options/flag-option.ts";
import { snapshotName } from "../options/moments.ts";
import { openRepository, openSites } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { dryRunOption, jsonOption, progressOption } from "../options/shared-options.ts";
import { typedOptions } from "../options/typed-options.ts";
import { printMessage, printSummary, printText, printWarning, reportError } from "../output/print-text.ts";
import type { Renderer } from "../output/renderer.ts";
import { printSiteHeading } from "../output/site-notices.ts";
import { renderTable } from "../output/table.ts";
import type { CommandContext } from "../perform-command.ts";
import { performCommand } from "../perform-command.ts";
import type { DryRunFlags, ProgressFlags } from "../run-command.ts";

interface ForgetFlags extends RepositoryFlags, DryRunFlags {
  readonly keepLast?: number;
  readonly keepHourly?: number;
  readonly keepDaily?: number;
  readonly keepWeekly?: number;
  readonly keepMonthly?: number;
  readonly keepWithin?: number;
  readonly keepMoments?: number;
}

export function registerForget(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("forget")
      .argument("[snapshots...]", "", (name, previous: readonly string[] = []) => [
        ...previous,
        timeIn(name) ? snapshotName(name) : name,
      ])
      .summary("delete snapshots by a policy, or by their ids")
      .description(
        "Deletes the named snapshots, or those that no --keep option keeps. The last backup of every stream stays, even if the stream no\n" +
          "longer exists. Run `relight prune` to free the space.",
      ),
  )
    .addOption(flagOption("keepLast"))
    .addOption(flagOption("keepHourly"))
    .addOption(flagOption("keepDaily"))
    .addOption(flagOption("keepWeekly"))
    .addOption(flagOption("keepMonthly"))
    .addOption(flagOption("keepWithin"))
    .addOption(flagOption("keepMoments"))
    .addOption(dryRunOption("say what would be deleted; change nothing"))
    .addOption(jsonOption())
    .addHelpText(
      "after",
      "\nExamples:\n  relight forget -r /backups/nats --keep-within 48h --keep-daily 14\n  relight forget -r /backups/nats --keep-last 10 --dry-run\n",
    );
  command.action((named: readonly string[], flags: ForgetFlags) =>
    performCommand<readonly Forgotten[], { readonly keepsMs: number }>(command, {
      call: async (context) => {
        await validatePolicy(named, flags);
        if (flags.keepWithin !== undefined) await explainKeepWithin(context, flags.keepWithin, flags);
        const { sites, showsNames } = await openSites(flags);
        // A time or "latest" could mean a snapshot of each site.
        if (named.length > 0 && sites.length > 1) return await forget(await openRepository(flags), named, flags, true);
        return (await Array.fromAsync(sites, (site) => forget(site, named, flags, showsNames))).flat();
      },
      renderer: {
        eventText: ({ keepsMs }) => printMessage(`Keeping all snapshots of the last ${durationWords(keepsMs)}.\n`),
        text: (snapshots) => {
          const bySite = Map.groupBy(snapshots, (one) => one.site);
          for (const [index, [site, own]] of [...bySite].entries()) {
            if (site !== undefined && bySite.size > 1) printSiteHeading(site, index);
            const rows = own.map(({ id, kept, reasons }) => [
              id,
              kept ? "kept" : flags.dryRun ? "would be forgotten" : "forgotten",
              reasons.join(", "),
            ]);
            printText(renderTable(["Snapshot", "", "Why"], rows));
          }
          if (flags.dryRun) printText("Nothing was changed.\n");
        },
        json: (snapshots, exitCode) => printSummary("forget", exitCode, { dry_run: flags.dryRun ?? false, snapshots }),
      },
    }),
  );
}

type Forgotten = Summary<"forget">["snapshots"][number];

async function forget(
  repository: Repository,
  named: readonly string[],
  flags: ForgetFlags,
  namesSite: boolean,
): Promise<readonly Forgotten[]> {
  const site = namesSite ? { site: repository.site?.name } : {};
  const { forgetSnapshots } = await import("../../repository/retention/forget.ts");
  const ids = await Promise.all(
    named.map(async (name) => (await findSnapshot(repository, name, { exactTime: true })).id),
  );
  const policy = policyOf(ids, flags);
  const decisions = await forgetSnapshots(repository, policy, { dryRun: flags.dryRun });
  return decisions
    .filter(({ snapshot }) => policy.only?.includes(snapshot.id) ?? true)
    .map(({ snapshot, reasons }) => ({ id: snapshot.id, ...site, kept: reasons.length > 0, reasons }));
}

/** "6m" is minutes here, and months in restic. On a terminal it asks before it deletes by that. Throws CANCELLED. */
async function explainKeepWithin(
  { signal, onEvent }: CommandContext<{ readonly keepsMs: number }>,
  ms: number,
  { dryRun, json }: DryRunFlags,
): Promise<void> {
  const typed = typedOptions().findLast(({ option }) => option.long === Flag.keepWithin)?.value ?? "";
  const slip = ambiguousUnit(typed);
  if (slip?.unit !== "m") return void onEvent({ keepsMs: ms });
  const warning = `warning: ${Flag.keepWithin} ${typed} means ${durationWords(ms)}, as m is minutes and not months; ${slip.advice}`;
  if (dryRun || json || !process.stdin.isTTY || !process.stderr.isTTY) {
    printMessage(`${warning}\n`);
    return;
  }
  const { confirm } = await import("../confirm.ts");
  if (!(await confirm([warning], signal))) throw new RelightError("CANCELLED", "nothing was deleted");
}

const policyOf = (named: readonly string[], flags: ForgetFlags): ForgetPolicy => ({
  only: named.length > 0 ? named : undefined,
  last: flags.keepLast,
  hourly: flags.keepHourly,
  daily: flags.keepDaily,
  weekly: flags.keepWeekly,
  monthly: flags.keepMonthly,
  withinMs: flags.keepWithin,
  momentsMs: flags.keepMoments,
});

/** `forgetSnapshots` refuses the same. This names the flags, and comes before the question for a password. */
async function validatePolicy(named: readonly string[], flags: ForgetFlags): Promise<void> {
  const { policyFault } = await import("../../repository/retention/policy.ts");
  const fault = policyFault(policyOf(named, flags));
  if (fault === undefined) return;
  if (fault === "both") throw new RelightError("USAGE", `name snapshots or give ${Flag.keep} options, not both`);
  throw new RelightError("USAGE", `no ${Flag.keep} option is given`, {
    hint: hintWith`For example: ${suggested`relight forget --keep-within 48h --keep-daily 14 --keep-monthly 12`}`,
  });
}

interface PruneFlags extends RepositoryFlags, ProgressFlags, DryRunFlags {
  readonly grace: number;
}

export function registerPrune(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("prune")
      .summary("delete data that no snapshot needs, in two steps")
      .description(
        "Deletes data that no snapshot needs. A running backup may still use that data, so the first prune only\n" +
          "marks it. A prune after the grace period deletes it.",
      ),
  )
    .addOption(flagOption("grace"))
    .addOption(dryRunOption("say what would be deleted; change nothing"))
    .addOption(progressOption())
    .addOption(jsonOption());
  command.addHelpText("after", examples("prune -r /backups/nats", "prune -r /backups/nats --dry-run"));
  command.action(({ grace, dryRun = false, ...flags }: PruneFlags) =>
    performCommand(command, {
      call: async ({ showProgress }) => {
        const { pruneSites } = await import("../../repository/retention/prune.ts");
        const { sites } = await openSites(flags);
        const progress = showProgress();
        const phases = { snapshots: "reading", packs: "deleting" };
        return await pruneSites(sites, {
          // The default must not end a longer grace that somebody has asked for.
          graceMs: command.getOptionValueSource("grace") === "default" ? undefined : grace,
          dryRun,
          onProgress: (label, done, total) =>
            progress.update({ label, phase: phases[label], done, total, counted: true }),
        });
      },
      exitCode: ({ lockFailure }) => lockFailure?.exitCode ?? ExitCode.ok,
      renderer: pruneRenderer(dryRun),
    }),
  );
}

function pruneRenderer(dryRun: boolean): Renderer<PruneResult> {
  const size = ({ packs, bytes }: PruneResult["kept"]): string => `${countText(packs, "pack")}, ${formatBytes(bytes)}`;
  const warn = (text: string | undefined): void => {
    if (text) printWarning(`${text}\n`);
  };
  return {
    text: ({ kept, deleted, noted, locked, renewedLocks, lockWarning }) => {
      warn(lockWarning);
      printText(
        `Needed: ${size(kept)}\nDeleted: ${size(deleted)}\nNot needed, and deleted by a later prune: ${size(noted)}\n`,
      );
      if (locked.packs > 0) {
        printText(`The store refused to delete ${size(locked)}. They are locked, or you lack the permission.\n`);
      }
      if (renewedLocks > 0) printText(`Locked anew: ${countText(renewedLocks, "object")}\n`);
    },
    json: ({ kept, deleted, noted, locked, renewedLocks, lockFailure, lockWarning }, exitCode) => {
      warn(lockWarning);
      printSummary("prune", exitCode, {
        dry_run: dryRun,
        kept,
        deleted,
        deleted_later: noted,
        locked,
        locks_renewed: renewedLocks,
        lock_failure: lockFailure && errorJson(lockFailure),
        lock_warning: lockWarning,
      });
    },
    remarks: ({ lockFailure }) => lockFailure && reportError(lockFailure),
  };
}
