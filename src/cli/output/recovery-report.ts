import { type RecoveryOutcome, type StepRecord, warningMark } from "../../cluster/apply/recovery-request.ts";
import { recoveryPlaces } from "../../cluster/ledger/find-ledger-path.ts";
import type { PlanStep } from "../../cluster/plan/cluster-plan.ts";
import { stepLabel } from "../../cluster/plan/step-label.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { isAddressLine } from "../../restore/plan/stream-address.ts";
import { countText, readableTimes, timeText } from "../../text/text.ts";
import { paint } from "./print-text.ts";
import { remarkLines, type StreamNote } from "./restore-remarks.ts";
import { decisionLines, targetOf } from "./step-names.ts";

const marks = {
  whole: ["ok", "green"],
  recovered: ["ok", "green"],
  left: ["INCOMPLETE", "yellow"],
  failed: ["FAILED", "red"],
  cancelled: ["CANCELLED", "yellow"],
} as const;

/** This many restored streams are named. */
const shownStreams = 20;
const makesBackup: ReadonlySet<PlanStep["kind"]> = new Set(["back-up-first", "salvage"]);

/**
 * The result of a recovery as text: what was done, what is left with its hint, and which files tell more. `announced`:
 * the warnings that came before their steps, and are not repeated.
 */
export function renderRecovery(
  outcome: RecoveryOutcome,
  color: boolean,
  announced: readonly StreamNote[] = [],
): string {
  const { status, summary, steps, left, plan, audit, ledger } = outcome;
  const done = steps.filter(({ state }) => state === "done");
  const [mark, markColor] = marks[status];
  const lines = [`${paint(markColor, mark, color)}  ${summary}`];
  lines.push(...failureLines(outcome), ...restoredLines(done), ...noteLines(done, announced));
  // With steps, the plan and its notes were printed before.
  if (steps.length === 0) for (const note of plan?.notes ?? []) lines.push(`Note: ${readableTimes(note)}`);
  if (left.length > 0) lines.push("", "Action required:");
  for (const [index, { text, hint }] of left.entries()) {
    if (text !== left[index - 1]?.text) lines.push(`  - ${readableTimes(text)}`);
    // A hint that several have in common is printed after the last of them.
    if (hint !== text && hint !== left[index + 1]?.hint) lines.push(`    ${hint}`);
  }
  lines.push(...decisionLines(blockerCodes(outcome)), "");
  if (done.some(({ kind }) => makesBackup.has(kind))) {
    lines.push(`New backups: ${recoveryPlaces(ledger).newBackups}`);
  }
  if (steps.length > 0) lines.push(`Audit log: ${audit}`);
  lines.push(`Cluster ledger: ${ledger}`);
  return `${lines.join("\n")}\n`;
}

/** One line for each restored stream. Streams that were restored to another location share the lines that name both. */
function restoredLines(done: readonly StepRecord[]): readonly string[] {
  const restores = done.filter(({ kind }) => kind === "restore");
  const addressLines = ({ evidence }: StepRecord): readonly string[] => {
    const [source, target] = evidence.filter(isAddressLine);
    return source && target ? [source, target] : [];
  };
  const groups = Map.groupBy(restores.slice(0, shownStreams), (step) => addressLines(step).join("\n"));
  const lines = [...groups.values()].flatMap((group) => [
    ...group.map(restoredLine),
    ...group
      .slice(0, 1)
      .flatMap(addressLines)
      .map((line) => `      ${line}`),
  ]);
  const hidden = restores.length - shownStreams;
  return hidden > 0 ? [...lines, `    and ${countText(hidden, "more stream")} (see the audit log)`] : lines;
}

function restoredLine(step: StepRecord): string {
  const { takenAt, lastSeq } = step.arguments;
  return `    Restored ${targetOf(step)} from the backup of ${timeText(takenAt ?? "")} (last sequence ${lastSeq})`;
}

function noteLines(done: readonly StepRecord[], announced: readonly StreamNote[]): readonly string[] {
  const notes = done
    .filter(({ kind }) => ["restore", "restore-consumers", "delete-stub"].includes(kind))
    .flatMap((step) =>
      step.evidence
        .filter((text) => text.startsWith(warningMark))
        .map((text) => ({ stream: targetOf(step), text: text.slice(warningMark.length) })),
    );
  const keyOf = ({ stream, text }: StreamNote): string => `${stream}: ${text}`;
  const known = new Set(announced.map(keyOf));
  return remarkLines(
    "Note: ",
    notes.filter((note) => !known.has(keyOf(note))),
  );
}

/** The summary contains the message of a single failure, but only the names of several. */
function failureLines({ status, steps, failed }: RecoveryOutcome): readonly string[] {
  const records = failed.flatMap((id) => steps.findLast((step) => step.id === id) ?? []);
  if (status === "failed" && records.length === 1) return records.map(({ error }) => `     ${error?.hint}`);
  return records.flatMap(({ id, error }) => [
    `  - Step "${stepLabel(id)}" failed: ${error?.message}`,
    `    ${error?.hint}`,
  ]);
}

/** The codes of everything that blocks the steps that are left. */
function blockerCodes({ left, plan }: RecoveryOutcome): ReadonlySet<string> {
  const steps = (plan?.steps ?? []).filter(({ id }) => left.some(({ step }) => step === id));
  return new Set(
    steps.flatMap(({ kind, blockers, arguments: { fewerWillDo } }) => [
      ...(fewerWillDo ? [kind] : []),
      ...blockers.map(({ code }) => code),
    ]),
  );
}

/**
 * The command that was typed (`words`, without "relight") with credentials of further accounts added. A `--allow-loss
 * ACCOUNT/*` of those accounts is removed, as their streams can be seen now.
 */
export function withAccounts(words: readonly string[], accounts: readonly string[]): string {
  const released = new Set(accounts.map((account) => `${account}/*`));
  const kept = words.filter((word, index) => {
    if (released.has(word)) return false;
    const next = words.slice(index + 1).find((one) => !released.has(one));
    return word !== Flag.allowLoss || (next !== undefined && !next.startsWith("-"));
  });
  const added = accounts.map((account) => `${Flag.accountContext} <context of account ${account}>`);
  return [shellCommand`relight ${{ typed: kept }}`, ...added].join(" ");
}
