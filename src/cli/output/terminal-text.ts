import type { WriteStream } from "node:tty";
import { styleText } from "node:util";
import { visibleLines, visibleText } from "../../visible-text.ts";
import { wrapText } from "./wrap-text.ts";

/** Whether text on stdout is coloured: on a terminal, unless NO_COLOR is set. */
export const useColor = (): boolean => process.stdout.isTTY === true && !process.env.NO_COLOR;

const mark = crypto
  .getRandomValues(new Uint16Array(6))
  .map((number) => number % 10_000)
  .join(";");

/**
 * A name may hold the code of a colour too. So Relight's own carry random numbers until `terminalText` writes them.
 * With them they are still colour codes, which have no width.
 */
const ownColor = {
  pattern: new RegExp(`\x1b\\[${mark};(\\d+)m`),
  marked: (code: string): string => `\x1b[${mark};${code}m`,
};

/** Styles the text if `color` is true. */
export function paint(style: Parameters<typeof styleText>[0], text: string, color: boolean): string {
  if (!color) return text;
  const [begin = "", end = ""] = styleText(style, " ", { validateStream: false })
    .replaceAll("[", `[${mark};`)
    .split(" ");
  return begin + text + end;
}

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
