import type { Notice } from "../../cluster/status/probe-request.ts";
import type { ExitCode, RelightError } from "../../errors.ts";
import type { StreamWarning } from "../../results/summary-json.ts";
import { terminalText, terminalWidth } from "./terminal-text.ts";

/** Writes text to stdout, wrapped at words on a terminal. */
export function printText(text: string): void {
  process.stdout.write(terminalText(text, terminalWidth()));
}

/** Writes text to stderr, wrapped at words on a terminal. */
export function printMessage(text: string): void {
  process.stderr.write(terminalText(text, terminalWidth(process.stderr)));
}

export function printNotice({ text, hint }: Notice): void {
  printMessage(`relight: ${text}\n`);
  if (hint !== undefined) printMessage(`   hint: ${hint}\n`);
}

export const warningsOf = (stream: string, texts: readonly string[]): readonly StreamWarning[] =>
  texts.map((text) => ({ stream, text }));

/** Writes to stderr, because stdout holds the messages. */
export function printWarnings(warnings: readonly StreamWarning[]): void {
  for (const { stream, text } of warnings) printMessage(`warning: ${stream}: ${text}\n`);
}

/** Prints an error and its hint to stderr, and returns the exit code. */
export function reportError(error: RelightError): ExitCode {
  printNotice({ text: error.message, hint: error.hint || undefined });
  return error.exitCode;
}
