import type { Command } from "commander";
import { ExitCode, RelightError } from "../errors.ts";
import { readAccountNames } from "../repository/site-records.ts";
import { readPriorities, streamMatcher } from "../repository/targets.ts";
import { findSiteBackup } from "../restore/site/find-site-backup.ts";
import { restoreSite } from "../restore/site/restore-site.ts";
import { exitCodeOfSite, restoredSiteJson, siteResultJson } from "../results/site-restore-json.ts";
import type { LostMessages } from "../source/stream-reader.ts";
import { countText, formatBytes, timeText } from "../text.ts";
import { confirm } from "./confirm.ts";
import { openSite } from "./open-site.ts";
import { keepMoment, printMoments } from "./options/moments.ts";
import { openRepository, type RepositoryFlags } from "./options/repository-options.ts";
import { typedOptions } from "./options/restore-command.ts";
import { type RestoreFlags, restoreOptionsOf } from "./options/restore-options.ts";
import type { SiteRestoreFlags } from "./options/site-restore-options.ts";
import { lostJson, printLost } from "./output/left-out.ts";
import { printJson, printMessage, printNotice, printSummary, printText } from "./output/print-text.ts";
import { restoredSiteText, sitePlanText } from "./output/site-restore-report.ts";
import { showProgress } from "./run-command.ts";
import { tool } from "./version.ts";

export interface SiteRestoreCommand {
  readonly command: Command;
  readonly snapshot: string;
  readonly streams: readonly string[];
  readonly flags: RestoreFlags &
    RepositoryFlags &
    SiteRestoreFlags & { readonly at?: Date; readonly salvage?: boolean };
}

/** Restores all accounts as the flags say, and prints the plan, the progress and the result. */
export async function runSiteRestore(
  { command, snapshot, flags, ...typed }: SiteRestoreCommand,
  signal: AbortSignal,
): Promise<ExitCode> {
  const { json = false, dryRun = false, whatFits = false, mapAccount, first = [] } = flags;
  const ifExists = flags.ifExists as "fail" | "skip" | "merge";
  await using access = await openSite(command, signal);
  const repository = await openRepository(flags);
  const names = await readAccountNames(repository);
  const streams = typed.streams.map((stream) => names.streamOf(stream));
  // As typed, because "2h" is another time in each run.
  const moments = [
    command.args[0] ?? snapshot,
    typedOptions(command).find(({ option }) => option.long === "--at")?.value ?? "",
  ];
  const words = [moments, streams, ifExists, mapAccount];
  const found = await findSiteBackup(access, repository, {
    snapshot,
    at: flags.at,
    streams,
    isMerge: ifExists === "merge",
    words,
  });
  const { backup, continues, lostAt } = found;
  if (continues) for (const word of moments) keepMoment(word, found.at?.toISOString());
  printMoments();
  if (continues) printMessage(`Continuing the restore of ${timeText(continues)}.\n`);
  if (lostAt)
    printMessage(
      `Backups since ${timeText(lostAt.toISOString())} found no account, so "latest" is the one before them.\n`,
    );
  const matchers = first.map((pattern) => {
    const fits = streamMatcher([names.streamOf(pattern)]);
    if (backup.states.some(({ entry }) => fits(entry))) return fits;
    throw new RelightError("USAGE", `--first ${pattern} fits none of the streams to restore`, {
      hint: "Give the name of a stream, or a pattern such as 'SHOP/*'.",
    });
  });
  const priorityOf = await readPriorities(repository);
  using progress = showProgress(flags);
  const lost: LostMessages[] = [];
  const unrecorded = new Set<string>();
  const warn = (warning: string): void => {
    progress.clear();
    if (!unrecorded.has(warning) && unrecorded.size < 2) printMessage(`warning: ${warning}\n`);
    unrecorded.add(warning);
  };
  let began = Date.now();
  const restored = await restoreSite(access, {
    ...{ ...restoreOptionsOf(flags), ifExists, repository, backup, continues, whatFits, dryRun, tool, signal },
    ...{ accountMap: mapAccount, parallel: flags.parallel, onUnrecorded: warn },
    onLost: flags.salvage ? (one) => void lost.push(one) : undefined,
    priority: (entry) => {
      const place = matchers.findIndex((fits) => fits(entry));
      return place < 0 ? priorityOf(entry) : Number.MAX_SAFE_INTEGER - place;
    },
    onPlan: (plan) => (json ? printJson({ type: "plan", ...plan }) : printText(`${sitePlanText(plan, dryRun)}\n`)),
    agree: async () => {
      if (!(flags.yes || (await confirmSite(signal)))) return false;
      if (!(await found.begin()))
        warn("the repository cannot be written, so a second run does not know that this one began");
      began = Date.now();
      return true;
    },
    onProgress: ({ streams, totalStreams, bytes, totalBytes }) => {
      const note = `${streams}/${totalStreams} streams, ${formatBytes(bytes)} of ${formatBytes(totalBytes)}`;
      if (!json) progress.update({ label: "", phase: "restoring", done: bytes, total: totalBytes, note });
    },
    onResult: (result) => {
      if (json) printJson({ type: "result", ...siteResultJson(result) });
    },
  });
  progress.clear();
  await found.end(restored);
  const exitCode = exitCodeOfSite(restored, whatFits) || (lost.length > 0 ? ExitCode.incomplete : ExitCode.ok);
  if (json)
    return printSummary("restore --all-accounts", exitCode, {
      ...restoredSiteJson(restored, dryRun),
      lost: lost.map(lostJson),
    });
  if (restored.isCarriedOut) printText(restoredSiteText(restored, (Date.now() - began) / 1_000));
  else if (dryRun) printText("Nothing was changed.\n");
  else {
    const refused = countText(restored.plan.streams.filter(({ action }) => action === "refuse").length, "stream");
    printNotice({
      text: "the site cannot hold it all, so nothing was changed",
      hint: `Follow the hints above. To restore all but ${refused} now, pass --what-fits.`,
    });
  }
  printLost(lost);
  return exitCode;
}

async function confirmSite(signal: AbortSignal): Promise<boolean> {
  if (process.stdin.isTTY) return await confirm([], signal);
  throw new RelightError("USAGE", "the restore of a site asks first, and there is no terminal; nothing was changed", {
    hint: "Run it again with --yes.",
  });
}
