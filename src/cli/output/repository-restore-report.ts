import { ExitCode } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { fewMerges } from "../../restore/merge/report/many-merges.ts";
import { lacksWantedData } from "../../restore/plan/loss-report.ts";
import type { AccountEvent, RestoredAccount } from "../../restore/site/restore-account.ts";
import type { RestoredAccounts, SiteEvent } from "../../restore/site/restore-all-accounts.ts";
import type { ShardEnd } from "../../restore/site/shards/restore-shard.ts";
import { excludedJson } from "../../results/excluded-json.ts";
import { expiredJson } from "../../results/expired-json.ts";
import { lateShardsJson } from "../../results/repository-json.ts";
import { restoreResultJson } from "../../results/restore-result-json.ts";
import { restoredSiteJson, sitePlanJson, siteResultJson } from "../../results/site-restore-json.ts";
import type { ShardJson } from "../../results/summary-json.ts";
import { countText, timeText } from "../../text/text.ts";
import { fallbackJson, printFallback, type WithFallback } from "./fallback-report.ts";
import { printLateShards, printUnfinishedShards } from "./late-shards.ts";
import { lostJson, printExcluded, printExcluding, printExpired, printLost } from "./left-out.ts";
import { lossSummaryJson, printLossSummary } from "./loss-summary.ts";
import { printManyPlans, printManyResults } from "./many-merges.ts";
import { printJson, printMessage, printNotice, printSummary, printText, printWarning } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";
import { isNotice, type PrintTimes, printRunNotice, restoreEvents, showJobProgress } from "./restore-events.ts";
import { printRestoreResult } from "./restore-report.ts";
import { hasMergePlan, RestoreSummary } from "./restore-summary.ts";
import { routeJson } from "./site-notices.ts";
import { restoredSiteText, sitePlanText } from "./site-restore-report.ts";
import { withSuggestions } from "./suggest.ts";

/** Only a full report has the sequences and the rollback command, so a few streams still get one each. */
const maxDetailedMerges = 3;

/** What the results of one account and of all have in common. */
type RunEnd = Pick<
  RestoredAccount,
  "lost" | "late" | "expired" | "excluded" | "isPartial" | "route" | "shard" | "lossReport"
> &
  WithFallback;

/** `alone`: the exit code of its streams, if it is no shard. */
export const exitCodeOfEnd = ({ shard, isPartial, lossReport, missingSnapshots }: RunEnd, alone: ExitCode): ExitCode =>
  (shard?.exitCode ?? alone) ||
  (isPartial || lacksWantedData(lossReport) || missingSnapshots?.length ? ExitCode.incomplete : ExitCode.ok);

/** Renders `relight restore` into one account. A merge of many streams gets one plan and one result. */
export function accountRenderer(
  printTimes: PrintTimes,
  dryRun: boolean,
  isMerge: boolean,
): Renderer<RestoredAccount, AccountEvent> {
  const summary = new RestoreSummary();
  const events = restoreEvents(printTimes, summary);
  let isMany = false;
  let maxDetailed = maxDetailedMerges;
  return {
    ...events,
    eventText: (event, screen) => {
      // A summary comes only at the end. A shard has no progress bar, so its log needs each result as it arrives.
      if (event.kind === "joined") maxDetailed = fewMerges;
      if (event.kind === "starting") isMany = isMerge && event.streams > maxDetailed;
      if (isMany && event.kind === "asking") return printManyPlans(event.plans);
      // The summary only counts a stream that was skipped without a merge, such as the MQTT sessions.
      if (isMany && event.kind === "result" && event.result.status === "skipped" && !hasMergePlan(event.result))
        return printRestoreResult(event.result);
      const isDetail =
        event.kind === "result"
          ? !("error" in event.result)
          : event.kind === "stream" && event.event.kind === "safety-snapshot";
      return isMany && isDetail ? undefined : events.eventText(event, screen);
    },
    text: (restored) => {
      if (isMany && dryRun) {
        printManyPlans(restored.results.flatMap((one) => ("error" in one ? [] : (one.plan ?? []))));
        printText("Nothing was changed.\n");
      } else if (isMany) printManyResults(restored.results);
      summary.finish(restored.results);
      printEnd(restored, dryRun);
    },
    json: (restored, exitCode) => {
      printLateShards(restored.late, { withHint: false });
      const streams = withSuggestions(restored.results.map(restoreResultJson));
      printSummary("restore", exitCode, { streams, ...endJson(restored) });
    },
  };
}

/** Renders `relight restore --all-accounts`. */
export function siteRenderer(printTimes: PrintTimes, dryRun: boolean): Renderer<RestoredAccounts, SiteEvent> {
  const printOther = (event: SiteEvent): void => {
    if (event.kind === "chosen") printChosen(event);
    else if (event.kind === "expired") printExpired(event.streams);
    else if (event.kind === "excluded") printExcluding(event.streams);
    else if (event.kind === "notice") printMessage(`${event.text}\n`);
    else if (isNotice(event)) printRunNotice(event, printTimes);
  };
  return {
    eventText: (event, screen) => {
      if (event.kind === "plan") printText(`${sitePlanText(event.plan, event.leftOut, dryRun)}\n`);
      else if (event.kind === "warning") printWarning(`${event.warning}\n`);
      else if (event.kind === "progress") showJobProgress(event.progress, screen);
      else printOther(event);
    },
    eventJson: (event) => {
      if (event.kind === "plan") printJson(sitePlanJson(event.plan));
      else if (event.kind === "site-result") printJson({ type: "result", ...siteResultJson(event.result) });
      else printOther(event);
    },
    text: (restored) => {
      if (restored.isCarriedOut) printText(restoredSiteText(restored, restored.seconds));
      else if (dryRun) printText("Nothing was changed.\n");
      else {
        const refused = countText(restored.plan.streams.filter(({ action }) => action === "refuse").length, "stream");
        printNotice({
          text: "the target site cannot host all streams, so nothing was changed",
          hint: `Follow the hints above. To skip ${refused} and restore the rest now, pass ${Flag.whatFits}.`,
        });
      }
      printEnd(restored, dryRun);
    },
    json: (restored, exitCode) => {
      printLateShards(restored.late, { withHint: false });
      printSummary("restore --all-accounts", exitCode, {
        ...restoredSiteJson(restored, dryRun),
        ...endJson(restored),
      });
    },
  };
}

function printChosen({ lostAt, lost }: Extract<SiteEvent, { kind: "chosen" }>): void {
  if (lostAt)
    printMessage(
      `Backups since ${timeText(lostAt)} contain no streams. Using the last backup before that time as "latest".\n`,
    );
  if (lost.length === 0) return;
  printMessage(
    `A backup ran after the site was lost. Treating ${countText(lost.length, "missing or recreated stream")}\nas lost rather than intentionally deleted.\n`,
  );
}

function printEnd(
  { late, lost, excluded, shard, lossReport, fallback, missingSnapshots }: RunEnd,
  dryRun: boolean,
): void {
  printLateShards(late, { withHint: false });
  printLost(lost);
  if (shard && !dryRun) printUnfinishedShards(shardJson(shard));
  // Without a report, no restore was attempted.
  if (lossReport) printExcluded(excluded);
  printLossSummary(lossReport);
  printFallback({ fallback, missingSnapshots });
}

const endJson = ({ lost, late, expired, excluded, route, shard, lossReport, fallback, missingSnapshots }: RunEnd) => ({
  ...fallbackJson({ fallback, missingSnapshots }),
  ...routeJson(route),
  lost: lost.map(lostJson),
  ...lateShardsJson(late),
  ...expiredJson(expired),
  ...excludedJson(excluded),
  ...(shard && { shard: shardJson(shard) }),
  ...lossSummaryJson(lossReport),
});

const shardJson = ({ index, count, plannedAt, unfinished }: ShardEnd): ShardJson => ({
  index,
  count,
  planned_at: plannedAt,
  unfinished,
});
