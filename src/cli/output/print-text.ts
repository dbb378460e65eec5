import { terminalText } from "./terminal-text.ts";
import { terminalWidth } from "./terminal-width.ts";

/** Writes text to stdout, wrapped at words on a terminal. */
export function printText(text: string): void {
  process.stdout.write(terminalText(text, terminalWidth()));
}

/** Writes text to stderr, wrapped at words on a terminal. */
export function printMessage(text: string): void {
  process.stderr.write(terminalText(text, terminalWidth(process.stderr)));
}
