import stringWidth from "fast-string-width";

/** A label with two spaces or more after it, such as "  Why:    " and "1. READY  ". It may be coloured. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: colours begin with one
const label = /^ *\S.{0,28}? {2,}(?:\x1b\[\d+m *)?(?=[^\s\x1b])/;
/** How `shellCommand` writes a name with hidden characters. */
const printed = String.raw`"\$\(printf '[^']*'\)"`;
/** A word of a command. The punctuation of the sentence around it is no part of it. */
const argument = String.raw`(?:${printed}|(?<!\w)'[^']*'|(?<![^ =])"[^" ][^"]*"|\\'|[^ ,;)]|,(?=\S))+`;
const words = String.raw`${argument}(?:(?<![^. ]\.) ${argument})*`;
/**
 * A command that is meant to be copied. A line break in it would make a shell run its first half. After a colon it is
 * one for sure, and within a sentence if an argument follows that is no common word.
 */
const command = new RegExp(
  [
    String.raw`(?<=: |\(|^ +)(?:relight|nats) ${words}`,
    String.raw`(?<=: |^ *)(?:(?:sudo|systemctl|kubectl|helm|chmod|printenv) |(?:export |set "|\$env:)[A-Z_]+ ?=).*`,
    String.raw`\b(?:relight|nats)(?: [a-z][a-z-]*){1,4}(?![^ ,;.)\x60])(?: (?=[-<./~'"A-Z\d]|[a-z]+[\d_])${words})?`,
    `--[a-z-]+[ =](?=["'])${argument}`,
  ].join("|"),
  "g",
);

/**
 * Wraps lines that are too wide for a terminal. Further lines are indented: below the text after a label, or by two
 * columns. Words and commands are never broken.
 */
export function wrapText(text: string, width: number): string {
  if (width === Number.POSITIVE_INFINITY) return text;
  return text
    .split("\n")
    .map((line) => (stringWidth(line) <= width ? line : wrapLine(line, width)))
    .join("\n");
}

function wrapLine(line: string, width: number): string {
  const [labelled] = label.exec(line) ?? [];
  const [start = ""] = labelled === undefined ? (/^ */.exec(line) ?? []) : [labelled];
  const textStart = labelled === undefined ? start.length + 2 : stringWidth(labelled);
  const first = width - stringWidth(start);
  const text = line.slice(start.length);
  // With less indentation a long name may still fit.
  const widest = Math.max(0, ...wrapWords(text, 1).map((word) => stringWidth(word)));
  const indent = Math.max(Math.min(textStart, 2), Math.min(textStart, width - widest));
  const [begin = "", ...rest] = wrapWords(text, width - indent, first);
  const isOnlyIndentation = (start + begin).trim() === "";
  if (isOnlyIndentation && rest.length === 1) return start + rest.join("");
  return [(start + begin).trimEnd(), ...rest].join(`\n${" ".repeat(indent)}`);
}

/** Breaks a text at spaces into lines of `width`; the first line may have another one. Wider words stay whole. */
export function wrapWords(text: string, width: number, firstWidth = width): readonly string[] {
  const lines: string[] = [];
  let line = "";
  for (const part of text.replace(command, (found) => found.replaceAll(" ", "\0")).split(" ")) {
    const word = part.replaceAll("\0", " ");
    const longer = line === "" ? word : `${line} ${word}`;
    const room = lines.length === 0 ? firstWidth : width;
    // A word too wide for the rest of the first line may fit on the next.
    const below = line !== "" || (room < width && stringWidth(word) <= width);
    if (stringWidth(longer) > room && below) {
      lines.push(line.trimEnd());
      line = word;
    } else line = longer;
  }
  return [...lines, line];
}

/** Cuts a line into pieces that fit on the screen, for a word that is wider than it. Colours have no width. */
export function breakLine(line: string, width: number): readonly string[] {
  if (stringWidth(line) <= width) return [line];
  const lines: string[] = [];
  let piece = "";
  // biome-ignore lint/suspicious/noControlCharactersInRegex: colours begin with one
  for (const part of line.match(/\x1b\[[\d;]*m|./gsu) ?? []) {
    if (stringWidth(piece + part) > width) {
      lines.push(piece);
      piece = "";
    }
    piece += part;
  }
  return [...lines, piece];
}
