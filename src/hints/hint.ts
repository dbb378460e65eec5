import { commandText, type SuggestedCommand } from "./shell-command.ts";

/** Sentences that say what to do. Their commands stay data, so that flags can be added where the hint is shown. */
export type Hint = readonly (string | SuggestedCommand)[];

/**
 * Builds a hint. A string stays text, whatever it holds:
 *
 *     hintWith`Delete it with: ${suggested`relight forget ${id}`}`
 */
export const hintWith = (
  template: TemplateStringsArray,
  ...values: readonly (string | SuggestedCommand | Hint)[]
): Hint => template.flatMap((text, at) => [text, values[at] ?? ""].flat()).filter((part) => part !== "");

export const hintText = (hint: Hint | string): string =>
  typeof hint === "string" ? hint : hint.map((part) => (typeof part === "string" ? part : commandText(part))).join("");
