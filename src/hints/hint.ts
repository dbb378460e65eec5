import { commandText, type SuggestedCommand } from "./shell-command.ts";

/** Sentences that say what to do. Their commands stay data, so that flags can be added where the hint is shown. */
export type Hint = readonly (string | SuggestedCommand)[];

/** A command of a hint that a view may offer by itself, without the sentence around it. */
export interface Action extends SuggestedCommand {
  /** `accept` ends an alarm without restoring anything, and `inspect` changes nothing. */
  readonly role: "recover" | "accept" | "inspect";
}

export function action(role: Action["role"], account: string | undefined, command: SuggestedCommand): Action {
  return { ...command, role, account };
}

export const actionsOf = (hint: Hint): readonly Action[] =>
  hint.filter((part): part is Action => typeof part !== "string" && "role" in part);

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
