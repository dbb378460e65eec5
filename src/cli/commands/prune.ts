import type { Command } from "commander";
import { ExitCode, type RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { Repository } from "../../repository/repository.ts";
import type { PruneResult } from "../../repository/retention/prune.ts";
import { sumOf } from "../../repository/retention/trim-result.ts";
import { pruneJson } from "../../results/retention-json.ts";
import { countText } from "../../text/text.ts";
import { addFlags } from "../options/flag-option.ts";
import { openSites } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { dryRunOption, jsonOption, progressOption } from "../options/shared-options.ts";
import { printSummary, printText, printWarning, reportError } from "../output/print-text.ts";
import { renderPruneResult } from "../output/prune-report.ts";
import { suggest } from "../output/suggest.ts";
import { type CommandContext, performCommand } from "../perform-command.ts";
import type { DryRunFlags, ProgressFlags } from "../run-command.ts";

export interface PruneFlags extends RepositoryFlags, ProgressFlags, DryRunFlags {
  readonly grace: number;
  readonly maxRepackSize: number;
}

/** `forget --prune` takes these too. */
export const pruneFlagKeys = ["grace", "maxRepackSize"] as const;

export function registerPrune(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("prune")
      .summary("delete unreferenced data from the repository")
      .description(
        "Deletes data that no snapshot references. A running backup may still use that data, so the first prune only\n" +
          "marks it for deletion. A later prune deletes it once the grace period has passed. With per-stream retention,\n" +
          "prune also repacks partially used packs.",
      ),
  );
  addFlags(command, pruneFlagKeys)
    .addOption(dryRunOption("show what would be deleted without deleting anything"))
    .addOption(progressOption())
    .addOption(jsonOption())
    .addHelpText("after", examples("prune -r /backups/nats", "prune -r /backups/nats --dry-run"));
  command.action((flags: PruneFlags) =>
    performCommand<PruneResult, PartialPrune>(command, {
      cachesDataKeys: true,
      call: async (context) => await runPrune(context, (await openSites(flags)).sites, flags),
      exitCode: ({ lockFailure }) => lockFailure?.exitCode ?? ExitCode.ok,
      renderer: {
        eventText: printPartialPrune,
        text: (result) => printText(renderPruneResult(result, flags.dryRun)),
        json: (result, exitCode) =>
          printSummary("prune", exitCode, { dry_run: flags.dryRun ?? false, ...pruneJson(result) }),
        remarks: printPruneProblems,
      },
    }),
  );
}

/** What a prune has done before its command fails. */
export interface PartialPrune {
  readonly partialPrune: PruneResult;
}

export function printPartialPrune({ partialPrune }: PartialPrune): void {
  printText(renderPruneResult(partialPrune));
  printPruneProblems(partialPrune);
}

interface PruneSteps {
  /** Prunes twice, to mark the data and then delete it. */
  readonly bothSteps?: boolean;
  /** The store's error that has ended the `forget` before this prune. */
  readonly earlierFailure?: RelightError | undefined;
}

/** If the store has refused a write, this reports what the prune could still do, and throws that error. */
export async function runPrune(
  { command, showProgress, onEvent }: Pick<CommandContext<PartialPrune>, "command" | "showProgress" | "onEvent">,
  sites: readonly Repository[],
  { grace, maxRepackSize, dryRun = false }: PruneFlags,
  { bothSteps = false, earlierFailure }: PruneSteps = {},
): Promise<PruneResult> {
  const { pruneSites } = await import("../../repository/retention/prune.ts");
  const progress = showProgress();
  const phases = { snapshots: "reading", packs: "deleting" };
  const prune = (maxRewriteBytes: number): Promise<PruneResult> =>
    pruneSites(sites, {
      // The default must not end a longer grace that somebody has asked for.
      graceMs: command.getOptionValueSource("grace") === "default" ? undefined : grace,
      maxRewriteBytes,
      dryRun,
      onProgress: (label, done, total) => progress.update({ label, phase: phases[label], done, total, counted: true }),
    });
  const first = await prune(maxRepackSize);
  const result = bothSteps ? combineSteps(first, await prune(0)) : first;
  const failure = earlierFailure ?? first.writeFailure ?? result.writeFailure;
  if (failure === undefined) return result;
  await onEvent({ partialPrune: result });
  throw failure;
}

function combineSteps(first: PruneResult, second: PruneResult): PruneResult {
  const trimmed = first.trimmed &&
    second.trimmed && {
      ...second.trimmed,
      freed: sumOf([first.trimmed.freed, second.trimmed.freed]),
      writtenBytes: first.trimmed.writtenBytes,
    };
  const deleted = sumOf([first.deleted, second.deleted]);
  return { ...second, deleted, trimmed, renewedLocks: first.renewedLocks + second.renewedLocks };
}

export function printPruneProblems({ lockWarning, lockFailure, missingSnapshots }: PruneResult): void {
  if (missingSnapshots) {
    const hint = hintWith`For details, run: ${suggested`relight verify`}`;
    printWarning(`kept all packs for ${countText(missingSnapshots.length, "missing snapshot")}\n  ${suggest(hint)}\n`);
  }
  if (lockWarning) printWarning(`${lockWarning}\n`);
  if (lockFailure) reportError(lockFailure);
}
