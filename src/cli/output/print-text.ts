import { once } from "node:events";
import type { WriteStream } from "node:tty";
import { stripVTControlCharacters, styleText } from "node:util";
import type { ExitCode, RelightError } from "../../errors.ts";
import { hintOf } from "../../errors.ts";
import type { Hint } from "../../hints/hint.ts";
import type { JsonDocument } from "../../results/documents.ts";
import { type StreamWarning, type SummaryCommand, summaryJson } from "../../results/summary-json.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { visibleLines, visibleText } from "../../text/visible-text.ts";
import { jsonWithoutSecrets, withoutSecrets } from "../../text/without-secrets.ts";
import { keepHeapSmall } from "../keep-heap-small.ts";
import { shownNames } from "./shown-names.ts";
import { suggest } from "./suggest.ts";
import { wrapText } from "./wrap-text.ts";

/** With `--quiet`: the text that waits for the exit code. */
let held: (readonly [NodeJS.WriteStream, string])[] | undefined;

/** From now on, text for people waits until it is released or dropped. Warnings, JSON and other data do not. */
export function holdText(): void {
  held ??= [];
}

export const isHoldingText = (): boolean => held !== undefined;

/** How reports begin a line that asks for attention. Going by the printed words, no new report can be overlooked. */
const attention =
  /^ *(?:warning:|Warnings:|WARNING|NOTE |Lost:|Next steps:|Action required:|hint:|Skipped .* with accepted damage$)/m;

/** Drops the text of a command that went well, unless it warns of something. */
export function dropHeldText(): void {
  if (!held?.some(([, text]) => attention.test(stripVTControlCharacters(text)))) held = undefined;
}

export function releaseText(): void {
  for (const [stream, text] of held ?? []) stream.write(text);
  held = undefined;
}

function write(stream: NodeJS.WriteStream, text: string, { mayWait = true } = {}): void {
  const shown = terminalText(shownNames().inText(text), terminalWidth(stream));
  if (held && mayWait) held.push([stream, shown]);
  else stream.write(shown);
}

/** Writes text to stdout, wrapped at words on a terminal. */
export function printText(text: string): void {
  write(process.stdout, text);
}

/** Writes text to stderr, wrapped at words on a terminal. */
export function printMessage(text: string): void {
  write(process.stderr, text);
}

/** Writes a warning to stderr, also with `--quiet`. `text` ends with a line break. */
export function printWarning(text: string): void {
  write(process.stderr, `warning: ${text}`, { mayWait: false });
}

const warned = new Set<string>();

/** For a warning about something that a command may open several times. */
export function warnOnce(text: string): void {
  if (!warned.has(text)) printWarning(`${text}\n`);
  warned.add(text);
}

/** Call it when a command begins. */
export const forgetWarnings = (): void => warned.clear();

export function printNotice({
  text,
  hint,
}: {
  readonly text: string;
  readonly hint?: Hint | string | undefined;
}): void {
  printMessage(`relight: ${text}\n`);
  if (hint !== undefined) printMessage(`   hint: ${suggest(hint)}\n`);
}

export const toStreamWarnings = (stream: string, texts: readonly string[]): readonly StreamWarning[] =>
  texts.map((text) => ({ stream, text }));

/** Writes to stderr, because stdout holds the messages. */
export function printWarnings(warnings: readonly StreamWarning[]): void {
  for (const { stream, text } of warnings) printWarning(`${stream}: ${text}\n`);
}

/** Prints an error and its hint to stderr, and returns the exit code. */
export function reportError(error: RelightError): ExitCode {
  printNotice({ text: error.message, hint: error.hint ? hintOf(error) : undefined });
  return error.exitCode;
}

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
 * Relight's own colours control the terminal. Secrets are hidden. Lines are wrapped at `width`.
 */
export const terminalText = (text: string, width?: number): string => shownData(withoutSecrets(text), width);

/** The same for the content of messages, which is shown whatever it holds. */
function shownData(text: string, width = Number.POSITIVE_INFINITY): string {
  return wrapText(
    betweenColors(text, visibleLines, (code) => `\x1b[${code}m`),
    width,
  );
}

/** The columns of the terminal that a stream writes to; infinite for pipes and files, as their text is not wrapped. */
export function terminalWidth(stream: Partial<Pick<WriteStream, "isTTY" | "columns">> = process.stdout): number {
  return stream.isTTY && stream.columns ? stream.columns : Number.POSITIVE_INFINITY;
}

/** Waits for a slow reader of stdout. Bytes are data, and stay as they are. JSON has to come from `visibleJson`. */
export async function writeStdout(text: string | Uint8Array, width?: number): Promise<void> {
  if (process.stdout.write(typeof text === "string" ? shownData(text, width) : text)) return;
  // `watchStdout` reports the error.
  await once(process.stdout, "drain").catch(() => {});
}

/** Resolves when stdout no longer needs the bytes, so that the caller can reuse their memory. */
export function writeStdoutFully(bytes: Uint8Array): Promise<void> {
  // `watchStdout` reports the error.
  return new Promise((resolve) => void process.stdout.write(bytes, () => resolve()));
}

/** Writes many short texts in fewer pieces. */
export async function writeEach(texts: Iterable<string>, width?: number): Promise<void> {
  const nudge = new GarbageNudge();
  keepHeapSmall();
  let text = "";
  for (const next of texts) {
    text += next;
    if (text.length < 64 * 1024) continue;
    await writeStdout(text, width);
    nudge.used(text.length);
    text = "";
  }
  await writeStdout(text, width);
}

/** Writes a JSON document to stdout, on a line of its own. */
export function printJson(document: JsonDocument): void {
  process.stdout.write(`${jsonWithoutSecrets(document)}\n`);
}

/** Writes the last line of a command's JSON output. Returns the exit code, for the command to end with. */
export function printSummary<Name extends SummaryCommand>(...summary: Parameters<typeof summaryJson<Name>>): ExitCode {
  printJson(summaryJson<Name>(...summary) as JsonDocument);
  return summary[1];
}
