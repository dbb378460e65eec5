// All that this soak knows of Relight's wording. A command prints the plan that it carries out only once, and the
// operator needs that as text, so its numbers are read from the text too.
import { type Instruction, instructionsIn } from "../three-servers/wording.ts";
import type { Gap } from "./judge.ts";

export type Handwork = "keep the devices away" | "restart the servers" | "restart the worker" | "write a full copy";

type Patterns = readonly (readonly [RegExp, Handwork])[];

const preparations: Patterns = [[/1\. Disable MQTT/, "keep the devices away"]];

/** A note or a warning that a worker "may need a restart" names nobody, so only a fault counts for the worker. */
const laterSteps: Patterns = [
  [
    /\b(?:Restart the server|Add the block back and restart|restart every server that accepts)\b/,
    "restart the servers",
  ],
  [/Action required: .*\n *Restart (?:all clients of the consumer|the consumer's clients?)\b/, "restart the worker"],
  [/litestream replicate -once -force-snapshot/, "write a full copy"],
];

/** What a text asks for before its commands, and after them. */
export function handworkIn(text: string): Readonly<Record<"before" | "after", readonly Handwork[]>> {
  const found = (patterns: Patterns): Handwork[] => patterns.flatMap(([one, work]) => (one.test(text) ? [work] : []));
  return { before: found(preparations), after: found(laterSteps) };
}

/** No accident of this soak was meant, and the way back leads to the state before a recovery. */
const applies = ({ condition, sentence }: Instruction): boolean =>
  (condition !== "never" || /\bunintended\b/.test(sentence)) && !/^To roll back|^Earlier/.test(sentence);

/** The commands that bring data back. Those of the summary only get what a recovery has left out. */
export const recoveriesIn = (text: string): readonly string[] =>
  instructionsIn(text.replace(/^Restored:.*/ms, ""))
    .filter(applies)
    .flatMap(({ command = "" }) => (/^relight (?:undo|restore) /.test(command) ? [command] : []));

const numberOf = (digits: string): number => Number(digits.replaceAll(",", ""));

const sumOf = (text: string, pattern: RegExp): number =>
  [...text.matchAll(pattern)].reduce((sum, [, digits = ""]) => sum + numberOf(digits), 0);

const duplicates = /Consumer "([^"]+)"(?:(?!Consumer ").)*?([\d,]+|no) duplicates?\b/gs;

/** How many messages a command says may be delivered again. Its result corrects the plan's count for a consumer. */
export function repeatsIn(output: string): number {
  const [plan = "", ...results] = output.split(/^Done in /m);
  const countsIn = (text: string): (readonly [consumer: string, count: number])[] =>
    Array.from(text.matchAll(duplicates), ([, name = "", count = ""]) => [name, count === "no" ? 0 : numberOf(count)]);
  const planned = countsIn(plan);
  // Consumers of several streams may share a name, so a correction replaces the highest count below it.
  for (const [name, count] of countsIn(results.join("\n"))) {
    const lower = planned.filter((entry) => entry[0] === name && entry[1] < count).sort((a, b) => b[1] - a[1])[0];
    if (lower) planned.splice(planned.indexOf(lower), 1, [name, count]);
  }
  return planned.reduce((sum, [, count]) => sum + count, 0) + sumOf(output, mayRepeat) + sumOf(plan, willRepeat);
}

/** The wording of the summary of many streams, and of `cluster apply`. */
const mayRepeat = /up to ([\d,]+) (?:other )?messages? (?:may be delivered )?twice/gi;
const willRepeat = /([\d,]+) messages? will be redelivered/g;

const timeOf = (text = ""): number => Date.parse(`${text.replace(" ", "T")}Z`);

const gapPattern =
  /^ {2}(\S+(?:, \S+)*): (?:lost ([\d,]+) messages? written )?.*(?:between |cannot be restored \()(\S+ \S+) UTC (?:and|to) (\S+ \S+) UTC/gm;

const replacedPattern = /^ {2}(\S+): ([\d,]+) messages? from the replaced stream/gm;

/** What a result says is lost of a stream, or given up by a replacement. Times are cut to whole seconds. */
export function gapsIn(text: string, stream: string): readonly Gap[] {
  const found = (pattern: RegExp): RegExpExecArray[] =>
    [...text.matchAll(pattern)].filter(([, names = ""]) => names.split(", ").includes(stream));
  return [
    ...found(gapPattern).map(([, , count, from, until]) => ({
      from: timeOf(from),
      until: timeOf(until) + 1_000,
      messages: count ? numberOf(count) : Infinity,
    })),
    ...found(replacedPattern).map(([, , count = ""]) => ({ from: 0, until: Infinity, messages: numberOf(count) })),
  ];
}
