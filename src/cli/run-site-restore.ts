import type { Command } from "commander";
import { ExitCode, RelightError } from "../errors.ts";
import { readPriorities, streamMatcher } from "../repository/reports/targets.ts";
import { lateShards, shardsLateFor } from "../repository/runs/late-shards.ts";
import { readAccountNames } from "../repository/sites/site-records.ts";
import { timeIn } from "../repository/snapshots/times.ts";
import { restoreSite } from "../restore/site/restore-site.ts";
import { lackingBackups } from "../restore/site/select-site.ts";
import { lateShardsJson } from "../results/repository-json.ts";
import { exitCodeOfSite, restoredSiteJson, siteResultJson } from "../results/site-restore-json.ts";
import type { LostMessages } from "../source/stream-reader.ts";
import { countText, formatBytes, timeText } from "../text/text.ts";
import { confirm } from "./confirm.ts";
import { openSite } from "./open-site.ts";
import { openRepository, type RepositoryFlags } from "./options/repository-options.ts";
import { type RestoreFlags, restoreOptionsOf } from "./options/restore-options.ts";
import type { RestoreShardFlags } from "./options/shard-option.ts";
import type { SiteRestoreFlags } from "./options/site-restore-options.ts";
import { printLateShards, printUnfinishedShards } from "./output/late-shards.ts";
import { lostJson, printLost } from "./output/left-out.ts";
import { printJson, printMessage, printNotice, printSummary, printText } from "./output/print-text.ts";
import { restoredSiteText, sitePlanText } from "./output/site-restore-report.ts";
import { showProgress } from "./run-command.ts";
import { startSiteRestore } from "./site-restore-run.ts";
import { tool } from "./version.ts";

export interface SiteRestoreCommand {
  readonly command: Command;
  readonly snapshot: string;
  readonly streams: readonly string[];
  readonly flags: RestoreFlags &
    RepositoryFlags &
    RestoreShardFlags &
    SiteRestoreFlags & { readonly at?: Date; readonly salvage?: boolean };
}

/** Restores all accounts as the flags say, and prints the plan, the progress and the result. */
export async function runSiteRestore(
  { command, snapshot, streams, flags }: SiteRestoreCommand,
  signal: AbortSignal,
): Promise<ExitCode> {
  const { json = false, dryRun = false, whatFits = false, mapAccount, first = [] } = flags;
  const ifExists = flags.ifExists as "fail" | "skip" | "merge";
  await using access = await openSite(command, signal);
  const repository = await openRepository(flags);
  const request = { snapshot, at: flags.at, streams, isMerge: ifExists === "merge" };
  await using run = await startSiteRestore({ command, access, repository, signal, ...request }, flags);
  const {
    options: { backup, part },
    lostAt,
  } = run;
  const at = flags.at ?? timeIn(snapshot);
  const late = at ? await shardsLateFor(repository, at) : snapshot === "latest" ? await lateShards(repository) : [];
  if (lostAt) printMessage(`Backups since ${timeText(lostAt)} found no stream, so "latest" is the one before them.\n`);
  if (backup.lost?.length) {
    const streams = countText(backup.lost.length, "stream");
    printMessage(
      `A backup ran after the site was lost. The ${streams} that it found missing\nor created again ${backup.lost.length > 1 ? "count" : "counts"} as lost, not as deleted.\n`,
    );
  }
  const names = (await readAccountNames(repository)).among(backup.states.map(({ entry }) => entry));
  const matchers = first.map((pattern) => {
    const fits = streamMatcher(names.streamsOf([pattern]));
    if (part || backup.states.some(({ entry }) => fits(entry))) return fits;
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
    ...restoreOptionsOf(flags),
    ifExists,
    ...run.options,
    repository,
    whatFits,
    dryRun,
    tool,
    signal,
    accountMap: mapAccount,
    parallel: flags.parallel,
    onUnrecorded: warn,
    onLost: flags.salvage ? (one) => void lost.push(one) : undefined,
    priority: (entry) => {
      const place = matchers.findIndex((fits) => fits(entry));
      return place < 0 ? priorityOf(entry) : Number.MAX_SAFE_INTEGER - place;
    },
    onPlan: (plan, leftOut) =>
      json ? printJson({ type: "plan", ...plan }) : printText(`${sitePlanText(plan, leftOut, dryRun)}\n`),
    agree: async () => {
      if (!(flags.yes || (await confirmSite(signal)))) return false;
      if (!(await run.begin()))
        warn("the repository cannot be written, so a second run does not know that this one began");
      began = Date.now();
      return true;
    },
    onProgress: ({ streams, totalStreams, bytes, totalBytes }) => {
      const note = `${streams}/${totalStreams} streams, ${formatBytes(bytes)} of ${formatBytes(totalBytes)}`;
      if (!json) progress.update({ label: "", phase: "restoring", done: bytes, total: totalBytes, note });
    },
    onResult: (result) => {
      run.report(result);
      if (json) printJson({ type: "result", ...siteResultJson(result) });
    },
  });
  progress.clear();
  const { shard, ...end } = await run.end(restored, exitCodeOfSite(restored, whatFits));
  const isPartial =
    lost.length > 0 ||
    (await lackingBackups(repository, backup)).length > 0 ||
    (streams.length === 0 && late.some(({ lacksBackup }) => lacksBackup));
  const exitCode = end.exitCode || (isPartial ? ExitCode.incomplete : ExitCode.ok);
  printLateShards(late, { withCure: false });
  if (json)
    return printSummary("restore --all-accounts", exitCode, {
      ...restoredSiteJson(restored, dryRun),
      ...lateShardsJson(late),
      lost: lost.map(lostJson),
      ...(shard && { shard }),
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
  if (shard && !dryRun) printUnfinishedShards(shard);
  return exitCode;
}

async function confirmSite(signal: AbortSignal): Promise<boolean> {
  if (process.stdin.isTTY) return await confirm([], signal);
  throw new RelightError("USAGE", "the restore of a site asks first, and there is no terminal; nothing was changed", {
    hint: "Run it again with --yes.",
  });
}
