import type { Notice } from "../../cluster/status/probe-request.ts";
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
