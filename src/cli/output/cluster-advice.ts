import type { Advice, AdvisedStep } from "../../cluster/advice/advice.ts";
import { type Ledger, streamKey } from "../../cluster/state/ledger.ts";
import { lossText, skippedText } from "../../cluster/state/loss-text.ts";
import { printText } from "./print-text.ts";
import { shownNames } from "./shown-names.ts";
import { suggest } from "./suggest.ts";

/** The advice as lines of text: what is lost, what a person has to do, and what Relight will do. */
export function adviceLines({ losses, steps, otherwise, work, servers }: Advice): readonly string[] {
  const heading = servers.length > 0 ? "Lost or at risk:" : "Lost:";
  return [
    ...(losses.length === 0
      ? ["Nothing that Relight knows of is lost."]
      : [heading, ...losses.map((text) => `  ${text}`)]),
    "What to do:",
    ...steps.flatMap((step, index) => stepLines(`${index + 1}.`, step)),
    ...(work === null ? [] : [`      Relight will then ${work}.`]),
    ...(otherwise === null ? [] : stepLines("Or", otherwise)),
  ];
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
    printText(`Accepted: ${lossText(known, { ...known.loss, consumers: [] })}.\n`);
    const skipped = skippedText(known);
    if (skipped) printText(`  Note: ${skipped}\n`);
  }
}
