import type { Command } from "commander";
import { ExitCode, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { PruneResult } from "../../repository/retention/prune.ts";
import { pruneJson } from "../../results/retention-json.ts";
import { durationWords } from "../../time/duration.ts";
import type { ForgetFlags } from "../forget-sites.ts";
import { addFlags, flagOption } from "../options/flag-option.ts";
import { addRepositoryOptions, examples } from "../options/repository-options.ts";
import { dryRunOption, jsonOption, progressOption } from "../options/shared-options.ts";
import type { ForgetReport } from "../output/forget-report.ts";
import { printMessage, printSummary, printText } from "../output/print-text.ts";
import { renderPruneResult } from "../output/prune-report.ts";
import type { Renderer } from "../output/renderer.ts";
import { printSiteHeading } from "../output/site-notices.ts";
import { type CommandContext, performCommand } from "../perform-command.ts";
import {
  type PartialPrune,
  type PruneFlags,
  printPartialPrune,
  printPruneProblems,
  pruneFlagKeys,
  runPrune,
} from "./prune.ts";

type Flags = ForgetFlags & PruneFlags & { readonly prune?: boolean };

/** The reports are an event, so that they are printed before a prune that takes long or fails. */
type ForgetEvent = { readonly keepsMs: number } | { readonly reports: readonly ForgetReport[] } | PartialPrune;

interface ForgetOutcome {
  readonly reports: readonly ForgetReport[];
  readonly pruned?: PruneResult | undefined;
}

export function registerForget(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("forget")
      .argument("[snapshots...]")
      .summary("delete snapshots by retention policy or by ID")
      .description(
        "Deletes the specified snapshots, or all backups that match no --keep option. Per-stream retention rules in the\n" +
          "configuration file still apply, unless you select the stream with --stream. Without --keep options, --stream and\n" +
          "--dry-run use the configured policy. If the file differs from the policy that the agent recorded, both apply.\n" +
          "The latest backup of each stream is always kept, even for deleted streams.",
      ),
  ).addOption(flagOption("stream", "only consider this stream: NAME, ACCOUNT/NAME or a pattern (repeatable)"));
  addFlags(command, ["keepLast", "keepHourly", "keepDaily", "keepWeekly", "keepMonthly", "keepYearly"]);
  addFlags(command, ["keepWithin", "keepMoments", "replacePolicy", "prune", ...pruneFlagKeys])
    .addOption(dryRunOption("show what would be deleted without deleting anything"))
    .addOption(progressOption())
    .addOption(jsonOption())
    .addHelpText(
      "after",
      examples(
        "forget -r /backups/nats --keep-within 48h --keep-daily 14 --prune",
        "forget --stream LOGS --keep-last 1",
        "forget --dry-run",
      ),
    );
  command.action((snapshots: readonly string[], flags: Flags) =>
    performCommand<ForgetOutcome, ForgetEvent>(command, {
      cachesDataKeys: true,
      call: async (context) => {
        const { checkForgetFlags, forgetInSites } = await import("../forget-sites.ts");
        checkForgetFlags(snapshots, flags);
        checkPruneFlags(command, flags);
        const { sites, reports, failure } = await forgetInSites(snapshots, flags, (warnings) =>
          explainDurations(context, warnings, flags),
        );
        await context.onEvent({ reports });
        const prunes = flags.prune && !flags.dryRun;
        if (failure && !prunes) throw failure;
        if (!prunes) return { reports };
        context.signal.throwIfAborted();
        const steps = { bothSteps: flags.grace === 0, earlierFailure: failure };
        return { reports, pruned: await runPrune(context, sites, flags, steps) };
      },
      exitCode: ({ pruned }) => pruned?.lockFailure?.exitCode ?? ExitCode.ok,
      renderer: forgetRenderer(flags),
    }),
  );
}

function checkPruneFlags(command: Command, { prune }: Flags): void {
  const typed = pruneFlagKeys.find((key) => command.getOptionValueSource(key) === "cli");
  if (typed && !prune) throw new RelightError("USAGE", `${Flag[typed]} requires ${Flag.prune}`);
}

function forgetRenderer({ dryRun = false, prune }: Flags): Renderer<ForgetOutcome, ForgetEvent> {
  return {
    eventText: async (event) => {
      if ("partialPrune" in event) return printPartialPrune(event);
      if ("keepsMs" in event)
        return printMessage(`Keeping all snapshots from the last ${durationWords(event.keepsMs)}.\n`);
      const { renderForgetReport } = await import("../output/forget-report.ts");
      const reports = event.reports.filter(({ snapshots }) => snapshots.length > 0);
      for (const [index, report] of reports.entries()) {
        if (report.site !== undefined && reports.length > 1) printSiteHeading(report.site, index);
        printText(renderForgetReport(report, dryRun));
        if (report.applyHint) printText(`${report.applyHint}\n`);
      }
    },
    text: ({ pruned }) => {
      if (pruned) printText(renderPruneResult(pruned));
      if (dryRun)
        printText(prune ? "Dry run: nothing was changed. Prune was skipped.\n" : "Dry run: nothing was changed.\n");
    },
    json: ({ reports, pruned }, exitCode) => {
      const streams = reports.flatMap(({ site, streams = [] }) =>
        streams.map(({ account, stream, kept, removed, reasons }) => ({
          site,
          account,
          stream,
          kept,
          removed,
          reasons,
        })),
      );
      printSummary("forget", exitCode, {
        dry_run: dryRun,
        snapshots: reports.flatMap(({ snapshots }) => snapshots),
        streams: reports.some((report) => report.streams) ? streams : undefined,
        policy: reports.flatMap(({ policy = [] }) => policy),
        policy_conflict: reports.some(({ hasConflict }) => hasConflict) || undefined,
        prune: pruned && pruneJson(pruned),
      });
    },
    remarks: ({ pruned }) => pruned && printPruneProblems(pruned),
  };
}

/** On a terminal, it asks before it deletes by a duration that may be a slip. Throws CANCELLED. */
async function explainDurations(
  { signal, onEvent }: CommandContext<ForgetEvent>,
  warnings: readonly string[],
  { dryRun, json, keepWithin }: Flags,
): Promise<void> {
  if (warnings.length === 0) {
    if (keepWithin !== undefined) await onEvent({ keepsMs: keepWithin });
    return;
  }
  if (dryRun || json || !process.stdin.isTTY || !process.stderr.isTTY) return printMessage(`${warnings.join("\n")}\n`);
  const { confirm } = await import("../confirm.ts");
  if (!(await confirm(warnings, signal))) throw new RelightError("CANCELLED", "nothing was deleted");
}
