import { loadFailureWarning } from "../../backup/loss/possible-load-failures.ts";
import { shardText } from "../../repository/snapshots/shard.ts";
import type { JobProgress } from "../../restore/job/job-meter.ts";
import type { Times } from "../../restore/journal/run-place.ts";
import type { StreamRestoreEvent } from "../../restore/plan/restore-plan.ts";
import { addressLines } from "../../restore/plan/stream-address.ts";
import type { ProgressEvent, RecordEvent } from "../../restore/restore-sources.ts";
import type { JoinEvent, RunEvent } from "../../restore/site/join-run.ts";
import type { AccountEvent } from "../../restore/site/restore-account.ts";
import { restoreResultJson } from "../../results/restore-result-json.ts";
import { countText, formatBytes, groupDigits, shortNameList, timeText } from "../../text/text.ts";
import { detailLevel } from "./detail-level.ts";
import { jsonEvents } from "./json-events.ts";
import { printExcluding, printExpired, printGone } from "./left-out.ts";
import { printJson, printMessage, printText, printWarning } from "./print-text.ts";
import type { Renderer, Screen } from "./renderer.ts";
import { RestoreSummary } from "./restore-summary.ts";
import { withSuggestions } from "./suggest.ts";

/** Says how the times of the command line were understood. `by`: who has settled them. */
export type PrintTimes = (times: Times, by?: "another shard") => void;

/** Renders the events of a restore into one account. The caller finishes `summary`, unless it restores one stream. */
export function restoreEvents(
  printTimes: PrintTimes = () => {},
  summary = new RestoreSummary(),
): Required<Pick<Renderer<unknown, AccountEvent>, "eventText" | "eventJson">> {
  const printStreamJson = jsonEvents(["checking", "sending"]);
  let isJob = false;
  let isOfMany = false;
  let isMerge = false;
  // A failure may not name the safety backup, so its announcement is printed late instead of never.
  const unshownSafetyBackups = new Map<string, StreamRestoreEvent>();
  let progress: JobProgress | undefined;
  // By stream. A wait takes the place of the bar, which would not move.
  const waits = new Map<string, string>();
  // A single stream that fails its checks prints nothing on stdout. So its target waits for its plan, or follows its error.
  let targetLines: string[] = [];
  const printTargets = (print: (text: string) => void = printText): void => {
    for (const line of targetLines.splice(0)) print(`${line}\n`);
  };
  const printNotice = (event: AccountEvent): void => {
    if (event.kind === "gone") printGone(event.streams);
    else if (event.kind === "expired") printExpired(event.streams);
    else if (event.kind === "excluded") printExcluding(event.streams);
    else if (event.kind === "maybe-not-loaded")
      printWarning(`missing from the server: ${shortNameList(event.streams)}. ${loadFailureWarning}\n`);
    else if (isNotice(event)) printRunNotice(event, printTimes);
  };
  /** Returns false if the event is no wait, or has to be printed as a line. */
  const showWait = (event: StreamRestoreEvent, screen: Screen): boolean => {
    if (event.kind !== "notice" || !event.status || detailLevel() === "full") return false;
    const text = `${event.stream}: ${event.status}`;
    if (screen.showProgress().showStatus(text)) waits.set(event.stream, text);
    return waits.has(event.stream);
  };
  return {
    eventJson: (event) => {
      if (event.kind === "stream") printStreamJson(event.event);
      else if ("result" in event) printJson({ type: "result", ...withSuggestions(restoreResultJson(event.result)) });
      else printNotice(event);
    },
    eventText: (event, screen) => {
      switch (event.kind) {
        case "starting":
          [isJob, progress] = [event.isJob, undefined];
          isOfMany ||= event.streams > 1;
          break;
        case "progress":
          progress = event.progress;
          break;
        case "stream":
          if (event.event.kind !== "checking" && event.event.kind !== "planned") printTargets();
          if (event.event.kind !== "planned") waits.delete(event.event.stream);
          if (showWait(event.event, screen)) break;
          if (!isJob || isShownInJob(event.event, isMerge)) printStreamEvent(event.event, screen);
          else if (isSafetyBackup(event.event)) unshownSafetyBackups.set(event.event.stream, event.event);
          break;
        case "targets":
          targetLines = addressLines(event.targets);
          if (event.targets.length > 1) printTargets();
          return;
        case "asking":
          isMerge = true;
          printTargets();
          summary.printPlans(event.plans, { isOfMany });
          return;
        case "result": {
          waits.delete(event.result.stream);
          const safetyBackup = unshownSafetyBackups.get(event.result.stream);
          if (!("error" in event.result)) printTargets();
          else if (safetyBackup) printStreamEvent(safetyBackup, screen);
          summary.printResult(event.result, { isOfMany });
          printTargets(printMessage);
          break;
        }
        case "given-up": {
          const { message, hint } = event.error;
          printMessage(`relight: failed to restore stream "${event.result.stream}": ${message}\n   hint: ${hint}\n`);
          return;
        }
        default:
          return printNotice(event);
      }
      // Each event removes the bar.
      const [wait] = waits.values();
      if (wait) screen.showProgress().showStatus(wait);
      else if (isJob && progress) showJobProgress(progress, screen);
    },
  };
}

const isSafetyBackup = (event: StreamRestoreEvent) =>
  event.kind === "safety-backup" || event.kind === "safety-snapshot";

/** The result of a replacement names its safety backup, so only a merge or a fallback to a snapshot announces one. */
function isShownInJob(event: StreamRestoreEvent, isMerge: boolean): boolean {
  if (event.kind === "safety-backup") return isMerge;
  if (event.kind === "safety-snapshot") return isMerge || event.because !== undefined;
  return event.kind === "notice" || event.kind === "put-back" || event.kind === "putting-back";
}

type Notice = RunEvent | Extract<ProgressEvent, { kind: "unrecorded" }>;

export const isNotice = (event: { readonly kind: string }): event is Notice =>
  ["recorded", "joined", "awaits", "unrecorded"].includes(event.kind);

/** What every kind of restore says on stderr, also with `--json`. */
export function printRunNotice(event: Notice, printTimes: PrintTimes): void {
  if (event.kind === "recorded") printRecorded(event, printTimes);
  else if (event.kind === "joined") printJoined(event, printTimes);
  else if (event.kind === "awaits") printMessage(`Waiting for shard ${event.shard} to restore ${event.origin}.\n`);
  else printWarning(`${event.warning}\n`);
}

function printRecorded({ times, continues, finished }: RecordEvent, printTimes: PrintTimes): void {
  printTimes(times);
  if (!continues) return;
  const done = finished === undefined ? "" : ` (${countText(finished, "stream")} already restored)`;
  printMessage(`Resuming the restore started at ${timeText(continues)}${done}.\n`);
}

function printJoined({ shard, plan, part, continues }: JoinEvent, printTimes: PrintTimes): void {
  printTimes(plan.facts.times, "another shard");
  if (plan.follows && !continues)
    printMessage("The previous run of this command has finished. Starting a new restore.\n");
  const bytes = part.reduce((sum, one) => sum + one.bytes, 0);
  printMessage(
    `Shard ${shardText(shard)} ${continues ? "will resume restoring" : "will restore"} ${groupDigits(part.length)} of ${countText(plan.streams, "stream")}, ` +
      `${formatBytes(bytes)} of ${formatBytes(plan.bytes)}.\nAll shards use the backups selected at ${timeText(plan.since)}.\n`,
  );
}

export function showJobProgress({ streams, totalStreams, bytes, totalBytes }: JobProgress, screen: Screen): void {
  const note = `${streams}/${totalStreams} streams, ${formatBytes(bytes)} of ${formatBytes(totalBytes)}`;
  screen.showProgress().update({ label: "", phase: "restoring", done: bytes, total: totalBytes, note });
}

function printStreamEvent(event: StreamRestoreEvent, screen: Screen): void {
  if (event.kind === "checking" || event.kind === "sending") {
    screen
      .showProgress()
      .update({ label: event.stream, phase: event.kind, done: event.bytes, total: event.totalBytes });
  } else if (event.kind !== "planned") {
    const text = `${event.stream}: ${eventText(event)}`;
    const isTransient = isPassingState(event) && detailLevel() === "brief";
    if (!(isTransient && screen.showProgress().showStatus(text))) printMessage(`${text}\n`);
  }
}

/** What is of no interest once the next step has begun. */
const isPassingState = (event: StreamRestoreEvent): boolean =>
  ["finishing", "replicating", "blocking", "opened"].includes(event.kind) ||
  (event.kind === "safety-snapshot" && event.because === undefined);

function eventText(event: Exclude<StreamRestoreEvent, { kind: "checking" | "sending" | "planned" }>): string {
  switch (event.kind) {
    case "notice":
      return event.text;
    case "finishing":
      return "upload complete, waiting for the server to create the stream";
    case "replicating":
      return "verified on the leader, waiting for replicas to catch up";
    case "safety-backup":
      return `creating a safety backup of the existing stream in ${event.directory}`;
    case "safety-snapshot":
      return `creating a safety backup of the existing stream in the repository${event.because ? ` instead of a directory. Cause: ${event.because}` : ""}`;
    case "blocking":
      return "the stream is temporarily rejecting publishes";
    case "opened":
      return "the stream is accepting publishes again";
    case "putting-back":
    case "put-back":
      return "restore failed, rolling back to the safety backup";
  }
}
