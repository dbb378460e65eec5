import { printMessage } from "./print-text.ts";

/** A way in which what was read may differ from the stream. */
export interface StreamWarning {
  readonly stream: string;
  readonly text: string;
}

export const warningsOf = (stream: string, texts: readonly string[]): readonly StreamWarning[] =>
  texts.map((text) => ({ stream, text }));

/** Writes to stderr, because stdout holds the messages. */
export function printWarnings(warnings: readonly StreamWarning[]): void {
  for (const { stream, text } of warnings) printMessage(`warning: ${stream}: ${text}\n`);
}
