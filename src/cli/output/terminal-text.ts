import type { WriteStream } from "node:tty";
import { visibleLines, visibleText } from "../../visible-text.ts";
import { ownColor } from "./use-color.ts";
import { wrapText } from "./wrap-text.ts";

/** Applies `change` to the text between Relight's own colours. */
const betweenColors = (text: string, change: (part: string) => string, color: (code: string) => string): string =>
  text
    .split(ownColor.pattern)
    .map((part, at) => (at % 2 === 0 ? change(part) : color(part)))
    .join("");

/** A table's cell as it will be shown, so that it can be measured. It stays on one line, and keeps its colours. */
export const cellText = (text: string): string => betweenColors(text, visibleText, ownColor.marked);

/**
 * Text as it is written to stdout or stderr: all text for people goes through here, once. Only line breaks and
 * Relight's own colours control the terminal. Lines are wrapped at `width`.
 */
export function terminalText(text: string, width = Number.POSITIVE_INFINITY): string {
  return wrapText(
    betweenColors(text, visibleLines, (code) => `\x1b[${code}m`),
    width,
  );
}

/** The columns of the terminal that a stream writes to; infinite for pipes and files, as their text is not wrapped. */
export function terminalWidth(stream: Partial<Pick<WriteStream, "isTTY" | "columns">> = process.stdout): number {
  return stream.isTTY && stream.columns ? stream.columns : Number.POSITIVE_INFINITY;
}
