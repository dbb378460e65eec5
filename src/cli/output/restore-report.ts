import type { ConfigurationRestoreResult } from "../../account/restore-configuration.ts";
import type { UpdateResult } from "../../account/update-streams.ts";
import { sequenceRangeText } from "../../formats/sequence-text.ts";
import { hintWith } from "../../hints/hint.ts";
import { inTarget, suggested } from "../../hints/shell-command.ts";
import { safetyHoldEnd } from "../../repository/retention/holds.ts";
import { placeFields, placeText } from "../../restore/journal/safety/saved-stream.ts";
import { keysResultLines } from "../../restore/merge/report/keys-report.ts";
import { mergeResultLines } from "../../restore/merge/report/merge-report.ts";
import {
  block,
  details,
  detailsUnless,
  lineText,
  type PlanLine,
  selectLines,
} from "../../restore/merge/report/plan-lines.ts";
import { faultLines } from "../../restore/plan/fault.ts";
import type { KeysPlan } from "../../restore/plan/keys-plan.ts";
import { redeliveryLines } from "../../restore/plan/plan-redeliveries.ts";
import { tailLines } from "../../restore/plan/plan-tail.ts";
import type { RestorePlan } from "../../restore/plan/restore-plan.ts";
import type { StreamRestoreResult } from "../../restore/restore-streams.ts";
import type { ExecutedRestore } from "../../restore/send/execute-restore.ts";
import { countText, groupDigits, timeText } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { detailLevel } from "./detail-level.ts";
import { printPlans } from "./print-plans.ts";
import { printMessage, printText, reportError } from "./print-text.ts";
import { suggest, suggestFor } from "./suggest.ts";

interface ResultContext {
  /** The run has several streams. */
  readonly isOfMany?: boolean;
  /** The plan that was printed before the stream was changed. */
  readonly shownPlan?: RestorePlan | undefined;
}

/** Prints one stream's result: data to stdout, errors to stderr. Its warnings follow in `RestoreSummary`. */
export function printRestoreResult(
  result: StreamRestoreResult,
  { isOfMany = false, shownPlan }: ResultContext = {},
): void {
  const { merge, keys } = result.plan ?? {};
  if (keys && result.plan && result.status !== "refused") {
    printKeysResult(result, result.plan, keys, isOfMany);
    return;
  }
  if (merge && result.status === "restored") {
    const { stream, done } = result;
    printText(suggest(block(mergeResultLines(done, merge, shownPlan), detailLevel())));
    // A merge keeps every message, so its safety backup has nothing that the stream lacks.
    printIndented([...details(rollbackLines(stream, done)), ...holdLines(done.safetySnapshot, false)]);
    return;
  }
  if (merge && result.plan && !("error" in result)) {
    printPlans([result.plan], { isOfMany });
    if (result.status === "planned") printText("Nothing was changed.\n");
    return;
  }
  switch (result.status) {
    case "restored": {
      const { done, plan, original } = result;
      printText(`${restoredHeadline(result.stream, done)}\n`);
      for (const line of tailLines(plan.tail, true)) printText(`  ${line}\n`);
      printList("Differences from the backup:", plan.changes);
      printList("Notes:", done.outcome.notes);
      printText(
        faultLines(done.outcome)
          .map((line) => `${line}\n`)
          .join(""),
      );
      const exact = done.outcome.consumers.filter((consumer) => consumer.outcome === "exact").length;
      if (plan.expected.consumers.length > 0) {
        printText(`Consumers restored to their exact position: ${exact} of ${plan.expected.consumers.length}\n`);
      }
      if (done.safety) printText(`Saved the previous state in ${done.safety}\n`);
      if (done.safetySnapshot) printText(`Saved the previous state as snapshot ${done.safetySnapshot}\n`);
      if (original) printText(`The interrupted restore saved the original stream in ${placeText(original)}\n`);
      const previous = original ? placeFields(original) : done;
      printIndented([...rollbackLines(result.stream, previous), ...holdLines(previous.safetySnapshot, true)]);
      return;
    }
    case "skipped":
      printText(`Skipped stream "${result.stream}" (${result.isEarlier ? "already restored" : "already exists"})\n`);
      return;
    case "planned":
      printText(renderPlan(result.plan, result.isVerified));
      return;
    case "failed":
      reportError(result.error);
      return;
    case "refused": {
      const { refusals = [], warnings = [] } = result.plan ?? {};
      const only = refusals.length === 1;
      printMessage(`relight: ${only ? result.error.message : `cannot restore stream "${result.stream}":`}\n`);
      for (const { text, hint } of refusals) {
        if (!only) printMessage(`  ${text}\n`);
        printMessage(`   hint: ${suggest(hint)}\n`);
      }
      for (const warning of warnings) printMessage(`   note: ${warning}\n`);
    }
  }
}

function printIndented(lines: readonly PlanLine[]): void {
  for (const line of selectLines(lines, detailLevel())) printText(`  ${lineText(line)}\n`);
}

function rollbackLines(
  stream: string,
  { safety, safetySnapshot }: Pick<ExecutedRestore, "safety" | "safetySnapshot">,
): PlanLine[] {
  // A replacement asks for no confirmation, so the pasted command must not run it.
  const command = safetySnapshot
    ? inTarget(suggested`relight restore ${safetySnapshot} ${stream} --if-exists replace --dry-run`)
    : safety && suggested`relight stream restore ${safety} --if-exists replace --dry-run`;
  if (!command) return [];
  const purpose = "To roll back to the previous state (deletes newer messages), preview first";
  return [`${purpose}: ${suggestFor(command)}`];
}

/** `hasRemovedData`: the snapshot may be the only copy of something, so the operator needs its deadline. */
function holdLines(snapshot: string | undefined, hasRemovedData: boolean): PlanLine[] {
  if (!snapshot) return [];
  return [
    ...detailsUnless(hasRemovedData, [
      `The snapshot is protected from deletion until ${timeText(safetyHoldEnd(snapshot))}.`,
    ]),
    ...details([
      suggest(hintWith`To keep the snapshot longer: ${inTarget(suggested`relight hold ${snapshot}`)}`),
      suggest(hintWith`To remove the protection earlier: ${suggested`relight release ${snapshot}`}`),
    ]),
  ];
}

function printKeysResult(result: StreamRestoreResult, plan: RestorePlan, keys: KeysPlan, isOfMany: boolean): void {
  const done = "done" in result ? result.done : undefined;
  if (done?.keys) printText(block(keysResultLines(keys, done.keys, done), detailLevel()));
  // A plan with writes was shown with the question.
  else if (result.status !== "failed" || plan.action === "skip") printPlans([plan], { isOfMany });
  if (result.status === "planned") printText("Nothing was changed.\n");
  const { changedBack = 0, deleted = 0 } = done?.keys ?? {};
  printIndented(holdLines(done?.safetySnapshot, changedBack + deleted > 0));
  if ("error" in result) reportError(result.error);
}

export const restoredHeadline = (stream: string, { seconds, info }: ExecutedRestore): string =>
  `Restored stream "${stream}" in ${formatSeconds(seconds)}: ${countText(info.state.messages, "message")}`;

export function planHeadline({ stream, action, expected }: RestorePlan): string {
  const { messages, atLeast, firstSequence, lastSequence, consumers } = expected;
  const verb = action === "replace" ? "replaced after a safety backup" : "created";
  const retained = atLeast < messages ? ` (at least ${groupDigits(atLeast)} retained)` : "";
  const sequences = messages > 0 ? `, ${sequenceRangeText(firstSequence, lastSequence)}` : "";
  const contents = `${countText(messages, "message")}${retained}${sequences}`;
  return `Stream "${stream}" will be ${verb}: ${contents}, ${countText(consumers.length, "consumer")}`;
}

function renderPlan(plan: RestorePlan, isVerified: boolean): string {
  const { changes, warnings, tail, redeliveries } = plan;
  const lines = [
    planHeadline(plan),
    ...tailLines(tail).map((line) => `  ${line}`),
    ...redeliveryLines(redeliveries).map((line) => `  ${line}`),
    ...changes.map((change) => `  change: ${change}`),
    ...warnings.map((warning) => `  warning: ${warning}`),
    `${isVerified ? "The archive was verified" : "Message data was not verified"}. Nothing was changed.`,
  ];
  return `${lines.join("\n")}\n`;
}

function printList(title: string, items: readonly string[]): void {
  if (items.length > 0) printText(`${title}\n${items.map((item) => `  ${item}\n`).join("")}`);
}

/** Prints a stream whose configuration was restored or updated. */
export function printConfigured(result: ConfigurationRestoreResult | UpdateResult): void {
  if (result.error) reportError(result.error);
  else {
    const messages = result.messages === undefined ? "" : ` (${countText(result.messages, "message")})`;
    printText(`${result.status.padEnd(9)}  ${result.stream}${messages}\n`);
    const unchanged = result.status === "planned" && result.changes.length === 0;
    for (const change of unchanged ? ["no changes"] : result.changes) printText(`             ${change}\n`);
  }
}
