import { styleText } from "node:util";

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
export const ownColor = {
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
