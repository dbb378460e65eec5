import type { Advice, AdvisedStep } from "../../cluster/advice/advice.ts";
import { type Ledger, streamKey } from "../../cluster/state/ledger.ts";
import { ledgerLossText, skippedText } from "../../cluster/state/loss-text.ts";
import { printText } from "./print-text.ts";
import { shownNames } from "./shown-names.ts";
import { suggest } from "./suggest.ts";

/** The advice as lines of text: what is lost, what a person has to do, and, unless compact, what Relight will do. */
export function adviceLines(advice: Advice, { isCompact = false } = {}): readonly string[] {
  const { steps, otherwise, work } = advice;
  return [
    ...lossLines(advice, isCompact),
    "Next steps:",
    ...steps.flatMap((step, index) => stepLines(`${index + 1}.`, step)),
    ...(work === null || isCompact ? [] : [`      Running this command will ${work}.`]),
    ...(otherwise === null ? [] : stepLines("Or", otherwise)),
  ];
}

function lossLines({ losses, servers }: Advice, isCompact: boolean): readonly string[] {
  if (losses.length === 0) return ["No loss is recorded."];
  const heading = servers.length > 0 ? "Data lost or at risk:" : "Data loss:";
  if (isCompact && losses.length === 1) return [`${heading} ${losses[0]}`];
  return [heading, ...losses.map((text) => `  ${text}`)];
}

/** A command has a line of its own, so that it can be copied. */
function stepLines(label: string, { text, command }: AdvisedStep): readonly string[] {
  const start = `  ${label}  `;
  return command ? [`${start}${text}:`, `      ${suggest([command])}`] : [`${start}${suggest(text)}`];
}

/** Says what `--accept` gives up, since nothing reports those losses afterwards. `ledger` is from before. */
export function printAccepted(ledger: Ledger | undefined, accept: readonly string[] = []): void {
  for (const known of ledger?.streams ?? []) {
    if (!known.loss || !accept.includes(shownNames().inText(streamKey(known.account, known.name)))) continue;
    printText(`Accepted data loss: ${ledgerLossText(known, { ...known.loss, consumers: [] })}.\n`);
    const skipped = skippedText(known);
    if (skipped) printText(`  Note: ${skipped}\n`);
  }
}
