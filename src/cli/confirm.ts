import { createInterface } from "node:readline/promises";
import type { UpdateStreamsOptions } from "../account/update-streams.ts";
import type { PlanStep } from "../cluster/plan/cluster-plan.ts";
import type { GivenUpStream } from "../cluster/state/pending-restores.ts";
import { RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import type { RestorePlan } from "../restore/plan/restore-plan.ts";
import { countText, readableTimes, timeText } from "../text/text.ts";
import { printMessage, releaseText } from "./output/print-text.ts";
import { stepName } from "./output/step-names.ts";

/** The question names this many streams; the plan has all. */
const shownStreams = 12;
const shownEvidence = 4;

/**
 * Asks whether to do a step that cannot be undone, or that decides what is kept. Throws the signal's reason when
 * aborted.
 */
export function confirmStep(step: PlanStep, signal: AbortSignal): Promise<boolean> {
  const evidence = step.evidence.slice(0, shownEvidence).map((text) => `     Found: ${readableTimes(text)}`);
  const lines = [
    "",
    stepName(step),
    `     Why:   ${step.why}`,
    `     Risk:  ${step.risk}`,
    `     Undo:  ${step.undo ?? "not possible"}`,
    ...(step.givesUp.length > 0 && step.kind !== "restore" ? givenUpLines(step.givesUp) : evidence),
  ];
  return confirm(lines, signal);
}

/** Asks before an update deletes something. `--yes` agrees to all; without a terminal nothing is agreed to. */
export function confirmUpdate(yes: boolean, signal: AbortSignal): NonNullable<UpdateStreamsOptions["agree"]> {
  return ({ stream, changes, losses }) => {
    if (yes || !process.stdin.isTTY) return yes;
    const lines = ["", `update ${stream}`, ...changes.map((change) => `     ${change}`)];
    return confirm([...lines, ...losses.map(({ text }) => `     Lost:  ${text}`)], signal);
  };
}

/** Asks before a merge blocks the publishers of live streams. Throws USAGE without a terminal. */
export async function confirmMerge(plans: readonly RestorePlan[], signal: AbortSignal): Promise<boolean> {
  if (plans.every(({ merge }) => merge?.found === "missing")) return true;
  if (process.stdin.isTTY) return await confirm([], signal);
  throw new RelightError("USAGE", "confirmation is required, but stdin is not a terminal; nothing was changed", {
    hint: `Rerun the command with ${Flag.yes}.`,
  });
}

/**
 * The question before a merge creates a stream that may only have failed to load. Undefined with `--yes` or without a
 * terminal: scripts rely on a missing stream being created without a question, so they get only the warning.
 */
export function confirmOverwrite(
  { yes }: { readonly yes?: boolean | undefined },
  signal: AbortSignal,
): (() => Promise<boolean>) | undefined {
  return !yes && process.stdin.isTTY ? () => confirm([], signal) : undefined;
}

/** Asks before a restore of all accounts, unless `--yes` was passed. Throws USAGE without a terminal. */
export async function confirmSiteRestore(
  { yes }: { readonly yes?: boolean | undefined },
  signal: AbortSignal,
): Promise<boolean> {
  if (yes) return true;
  if (process.stdin.isTTY) return await confirm([], signal);
  throw new RelightError("USAGE", "restoring all accounts requires confirmation, but stdin is not a terminal", {
    hint: `Nothing was changed. Pass ${Flag.yes} to skip the confirmation prompt.`,
  });
}

/** What happens to the streams whose last copy goes with a server. */
function givenUpLines(streams: readonly GivenUpStream[]): readonly string[] {
  const lines = streams.slice(0, shownStreams).map(({ account, stream, backup, lacks }) => {
    const name = `     ${account}/${stream}`;
    if (backup === null) return `${name} will be permanently lost (no backup).`;
    const back = `${name} will be restored as of ${timeText(backup.takenAt)} (${countText(backup.messages, "message")}).`;
    return lacks === null ? back : `${back} Newer messages will be lost.`;
  });
  const more = streams.length - shownStreams;
  return [
    `This step discards the last replica of ${countText(streams.length, "stream")}:`,
    ...lines,
    ...(more > 0 ? [`     and ${more} more (see relight cluster plan --json)`] : []),
  ];
}

/** Shows the lines and asks whether to continue. Only "y" and "yes" agree. */
export async function confirm(lines: readonly string[], signal: AbortSignal): Promise<boolean> {
  // Nobody can agree to a plan that is not shown.
  releaseText();
  printMessage(lines.map((line) => `${line}\n`).join(""));
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  // Ctrl-C at the question cancels the command.
  terminal.on("SIGINT", () => process.kill(process.pid, "SIGINT"));
  try {
    const answer = await terminal.question("Continue? [y/N] ", { signal });
    return /^y(es)?$/i.test(answer.trim());
  } finally {
    terminal.close();
  }
}
