import type { FailedAccount } from "../../backup/repository/named-accounts.ts";
import type { ExitCode, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { type Hint, hintWith } from "../../hints/hint.ts";
import { loadFailureHint } from "../../hints/load-failure-hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { lossHint } from "../../maintenance/overview/history-alarms.ts";
import { type ConsumerAccident, consumerAccidentText } from "../../repository/losses/consumer-accident.ts";
import type { ExpiredBacklog } from "../../repository/losses/expired-backlogs.ts";
import { lossRemedy, needsOtherAccount } from "../../repository/losses/loss-remedy.ts";
import type { SetAsideBackup } from "../../repository/losses/set-aside-backups.ts";
import type { UnreleasedLoss } from "../../repository/losses/unreleased-losses.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { type Accident, accidentText, isLaterLimit, locateFiles } from "../../restore/choose/accident.ts";
import type { Route } from "../../restore/choose/choose-sites.ts";
import type { UnprovenRemoval } from "../../restore/choose/queue-purges.ts";
import { lossReportOf } from "../../restore/job/restore-result.ts";
import type { CancelledUndo } from "../../restore/merge/cancel-undo.ts";
import { fewMerges } from "../../restore/merge/report/many-merges.ts";
import { faultLines } from "../../restore/plan/fault.ts";
import type { RestoreEvent } from "../../restore/restore-sources.ts";
import type { StreamRestoreResult } from "../../restore/restore-streams.ts";
import { backlogsJson } from "../../results/repository-json.ts";
import { restoreResultJson } from "../../results/restore-result-json.ts";
import { countText, shortNameList } from "../../text/text.ts";
import { fallbackJson, printFallback, type WithFallback } from "./fallback-report.ts";
import { lossSummaryJson, printLossSummary } from "./loss-summary.ts";
import { printBacklogs, printSetAside, printUnreachable } from "./losses.ts";
import { printMessage, printNotice, printSummary, printText, reportError } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";
import { restoreEvents } from "./restore-events.ts";
import { routeJson } from "./site-notices.ts";
import { suggest, withSuggestions } from "./suggest.ts";
import { printUnprovenRemoval } from "./unproven-removal.ts";

interface StreamAccidents {
  /** What a command has to call the stream. */
  readonly name: string;
  /** The last one first. */
  readonly accidents: readonly Accident[];
}

export interface ListedAccidents {
  readonly kind: "listed";
  readonly streams: readonly StreamAccidents[];
  /** `name`: what a command has to call the stream. */
  readonly consumers: readonly { readonly name: string; readonly accident: ConsumerAccident }[];
  readonly failedAccounts: readonly FailedAccount[];
  /** The streams that do not respond. */
  readonly unchecked: readonly string[];
  /** The streams whose backups cannot be read, as "ACCOUNT/STREAM". */
  readonly damaged: readonly { readonly name: string; readonly error: RelightError }[];
  /** The streams with open losses in accounts that were not checked. */
  readonly lostElsewhere: readonly UnreleasedLoss[];
  readonly setAside: readonly SetAsideBackup[];
  /** The streams that lack only unreadable messages, as "ACCOUNT/STREAM". An undo would fail for them. */
  readonly salvaged: readonly string[];
  readonly backlogs: readonly ExpiredBacklog[];
  /** How many queues lack messages that may have been finished or purged. */
  readonly unverifiedQueues: number;
  readonly exitCode: ExitCode;
}

/** An undo with `--at` that may bring back what this one did not. */
export interface NextTry {
  /** A sentence without its end. */
  readonly why: string;
  /** Undefined if only a person can know the time. */
  readonly to?: string;
  /** Set if the undo is for the messages that this consumer has missed since that time. */
  readonly consumer?: string;
}

export interface UndoneStream extends StreamAccidents, WithFallback {
  readonly kind: "undone";
  /** The accident of the consumer that was named, or else `otherConsumers`. */
  readonly consumers: readonly ConsumerAccident[];
  /**
   * The consumers that have lost their positions. After a restore, only those that have skipped messages, or undefined
   * if they could not be read.
   */
  readonly otherConsumers: readonly ConsumerAccident[] | undefined;
  /** If nothing came back: the consumers that have missed messages because of a limit. */
  readonly backlogs: readonly ExpiredBacklog[];
  /** They were printed as they came. */
  readonly results: readonly StreamRestoreResult[];
  readonly refusal: RelightError | undefined;
  readonly nextTry: NextTry | undefined;
  /** After an undo to a time: how consumers get the messages since then again. */
  readonly replay: Hint | string | undefined;
  /** Set if nothing was changed because no purge of the queue is proven. */
  readonly unproven: UnprovenRemoval | undefined;
  readonly exitCode: ExitCode;
}

export interface CancelledStream extends CancelledUndo {
  readonly kind: "cancelled";
  readonly stream: string;
  readonly dryRun: boolean;
  readonly exitCode: ExitCode;
}

export type UndoResult = (ListedAccidents | UndoneStream | CancelledStream) & { readonly route?: Route | undefined };

/** `accident`: the one that is about to be undone. */
export type UndoEvent = RestoreEvent | { readonly kind: "accident"; readonly text: string };

const merge = restoreEvents();

export const undoRenderer: Renderer<UndoResult, UndoEvent> = {
  eventText: (event, screen) =>
    event.kind === "accident" ? printText(`${event.text}.\n`) : merge.eventText(event, screen),
  eventJson: (event) => event.kind !== "accident" && merge.eventJson(event),
  text: (result) => {
    if (result.kind === "listed") {
      printListed(result);
      printConsumers(result.consumers);
      printBacklogs(result.backlogs);
      printUnverifiedQueues(result.unverifiedQueues);
    } else if (result.kind === "undone") printUndone(result);
    else printCancelled(result);
  },
  json: (result, exitCode) => {
    printSummary("undo", exitCode, {
      ...routeJson(result.route),
      ...undoJson(result),
      ...("backlogs" in result && backlogsJson(result.backlogs)),
    });
    if (result.kind === "undone" && result.refusal) reportError(result.refusal);
  },
  remarks: (result) => {
    if (result.kind !== "listed") return;
    for (const { account, error } of result.failedAccounts)
      printMessage(`relight: failed to check account ${account}: ${error.context.reason ?? error.message}\n`);
    for (const { name, error } of result.damaged) {
      const hint = error.code === "MIRROR_CORRUPT" ? error.hint : undefined;
      printNotice({ text: `failed to check ${name}: ${error.message}`, hint });
    }
    if (result.damaged.some(({ error }) => error.code !== "MIRROR_CORRUPT"))
      printMessage(suggest(hintWith`To list the damage and the intact backups, run: ${suggested`relight verify`}\n`));
  },
};

function undoJson(result: UndoResult) {
  if (result.kind === "undone") {
    const { accidents, consumers, otherConsumers, results, unproven } = result;
    const streams = withSuggestions(results.map(restoreResultJson));
    return {
      accidents,
      consumers,
      ...(!otherConsumers && { consumers_unchecked: true as const }),
      streams,
      unproven,
      ...fallbackJson(result),
      ...lossSummaryJson(lossReportOf(results)),
    };
  }
  if (result.kind === "listed") {
    const consumers = result.consumers.map(({ accident }) => accident);
    const accidents = result.streams.flatMap((stream) => stream.accidents);
    const otherLosses = result.lostElsewhere.map(({ account, stream, unreachable }) => ({
      account,
      stream,
      unreachable,
    }));
    return {
      accidents,
      consumers,
      streams: [],
      unverified_queues: result.unverifiedQueues || undefined,
      other_accounts: otherLosses.length > 0 ? otherLosses : undefined,
      set_aside: result.setAside.length > 0 ? result.setAside : undefined,
    };
  }
  const { wasBegun, faults, notes } = result;
  return { accidents: [], streams: [], cancelled: { was_begun: wasBegun, faults, notes } };
}

function printCancelled({ stream, wasBegun, dryRun, ...findings }: CancelledStream): void {
  if (!wasBegun) {
    printText(`No unfinished undo found for "${stream}". Nothing was changed.\n`);
    return;
  }
  printText(
    `${dryRun ? "Would cancel" : "Cancelled"} the unfinished undo of "${stream}". The stream keeps its current messages.\n`,
  );
  for (const line of [...faultLines(findings), ...findings.notes.map((note) => `note: ${note}`)])
    printText(`  ${line}\n`);
}

function printListed(result: ListedAccidents): void {
  const { streams: listed, consumers, failedAccounts, unchecked, lostElsewhere, setAside } = result;
  const isComplete = failedAccounts.length + unchecked.length + result.damaged.length === 0;
  if (!isComplete) printText("The check is incomplete. Streams that were not checked may have lost data.\n");
  else if (listed.length + consumers.length + lostElsewhere.length + setAside.length + result.backlogs.length === 0)
    printText(result.unverifiedQueues > 0 ? "No loss is recorded.\n" : "Nothing to undo. No loss is recorded.\n");
  printUnreachable(lostElsewhere);
  printSetAside(setAside);
  const inOtherAccounts = lostElsewhere.filter((loss) => !needsOtherAccount(loss));
  if (inOtherAccounts.length > 0) {
    const names = shortNameList(inOtherAccounts.map(keyOf));
    printText(
      suggest(
        hintWith`Unresolved data loss in other accounts: ${names}. For recovery commands, run:\n  ${suggested`relight status`}\n`,
      ),
    );
  }
  if (unchecked.length > 0) printText(`Not checked (no response): ${shortNameList(unchecked)}\n`);
  const lastAccident = ({ accidents }: StreamAccidents): Accident => accidents[0] as Accident;
  const {
    notLoaded = [],
    salvaged = [],
    streams = [],
  } = Object.groupBy(listed, (stream) => {
    const accident = lastAccident(stream);
    if (accident.kind === "failed-to-load") return "notLoaded";
    return accident.isPartlyRestored && result.salvaged.includes(keyOf(accident)) ? "salvaged" : "streams";
  });
  printNotLoaded(notLoaded);
  for (const last of salvaged.map(lastAccident))
    printText(`${accidentText(last)}.\n  ${suggest(lossHint(lossRemedy([{ ...last, isSalvaged: true }])))}\n`);
  const shown = streams.length > fewMerges ? streams.slice(0, 3) : streams;
  for (const one of shown) {
    const { name } = one;
    const last = lastAccident(one);
    const where = name === last.stream ? "" : `Account ${last.account}: `;
    printText(suggest(hintWith`${where}${accidentText(last)}.\n  ${suggested`relight undo ${name}`}\n`));
    printEarlier(one);
  }
  if (shown === streams) return;
  const more = countText(streams.length - shown.length, "more stream");
  const command = suggested`relight restore latest --if-exists merge`;
  printText(
    suggest(hintWith`${more} lost data (use ${Flag.json} for the full list). To restore all streams:\n  ${command}\n`),
  );
}

function printUnverifiedQueues(count: number): void {
  if (count === 0) return;
  printText(`Cannot tell whether messages in ${countText(count, "queue")} were purged or acknowledged.\n`);
  printText(`To check a queue for a purge, rerun this command with the queue name and ${Flag.dryRun}.\n`);
}

function printNotLoaded(streams: readonly StreamAccidents[]): void {
  if (streams.length === 0) return;
  const names = shortNameList(streams.map(({ name }) => name));
  const hint = loadFailureHint(streams.flatMap(({ accidents }) => accidents.slice(0, 1).map(locateFiles)));
  printText(`Failed to load (not deleted): ${names}\n  ${hint}\n`);
}

/** The newest accidents come first, and a consumer that skips messages before them. */
function printConsumers(consumers: ListedAccidents["consumers"]): void {
  const rank = ({ kind, backup }: ConsumerAccident): string => `${Number(kind === "ahead")} ${backup}`;
  const sorted = consumers.toSorted((a, b) => rank(b.accident).localeCompare(rank(a.accident)));
  for (const { name, accident } of sorted.slice(0, fewMerges)) {
    const where = name === accident.stream ? "" : `Account ${accident.account}: `;
    const doubt = accident.kind === "ahead" ? "" : " If this was unintended, run:";
    const command = suggested`relight undo ${name} --consumer ${accident.consumer}`;
    printText(suggest(hintWith`${where}${consumerAccidentText(accident)}.${doubt}\n  ${command}\n`));
  }
  const more = sorted.length - fewMerges;
  if (more > 0) printText(`${countText(more, "more consumer")} not shown (use ${Flag.json} for the full list).\n`);
}

function printUndone(undone: UndoneStream): void {
  const report = lossReportOf(undone.results);
  const listed = undone.unproven ? [] : (report?.onlyInBackup ?? []);
  // The summary has a command for a later limit, and for each earlier loss that the undo has compared.
  const isInSummary = (accident: Accident, index: number): boolean =>
    isLaterLimit(accident, undone.accidents) ||
    (index > 0 && !accident.audit && listed.some(({ backup, command }) => command && backup === accident.backup));
  printEarlier({ ...undone, accidents: undone.accidents.filter((accident, index) => !isInSummary(accident, index)) });
  if (undone.nextTry) printNextTry(undone.name, undone.nextTry);
  if (undone.replay) printText(suggest(undone.replay));
  if (undone.refusal) reportError(undone.refusal);
  if (undone.unproven) printUnprovenRemoval(undone.name, undone.unproven);
  else printLossSummary(report);
  if (undone.otherConsumers) printConsumers(undone.otherConsumers.map((accident) => ({ name: undone.name, accident })));
  else
    printText(
      suggest(
        hintWith`Cannot check whether consumers of ${undone.name} skipped messages. Run:\n  ${suggested`relight status`}\n`,
      ),
    );
  printBacklogs(undone.backlogs);
  printFallback(undone);
}

function printNextTry(name: string, { why, to, consumer }: NextTry): void {
  const command = consumer
    ? suggested`relight undo ${name} --consumer ${consumer} --missed --at ${to}`
    : suggested`relight undo ${name} --at ${to}`;
  printText(to === undefined ? `${why}.\n` : suggest(hintWith`${why}:\n  ${command}\n`));
}

function printEarlier({ name, accidents }: StreamAccidents): void {
  for (const accident of accidents.slice(1)) printText(suggest(otherAccidentHint(name, accident, accidents)));
}

function otherAccidentHint(name: string, accident: Accident, all: readonly Accident[]): Hint {
  const text = accidentText(accident);
  const again = suggested`relight undo ${name}`;
  if (isLaterLimit(accident, all))
    return hintWith`Later, ${text}. If this was unintended, run undo again:\n  ${again}\n`;
  const order = accident.backup > (all[0]?.backup ?? "") ? "Later" : "Earlier";
  // A time would also restore the jobs that survived the purge.
  if (accident.audit?.kind === "purge")
    return hintWith`${order}, ${text}. To restore these messages too, run undo again:\n  ${again}\n`;
  return hintWith`${order}, ${text}.\n  ${suggested`relight undo ${name} --at ${accident.backup}`}\n`;
}
