// All that this soak knows of Relight's wording. A command prints the plan that it carries out only once, and the
// operator needs that as text, so its numbers are read from the text too.
import { instructionsIn } from "../three-servers/wording.ts";
import type { Gap } from "./judge.ts";

export type Handwork = "restart the servers" | "restart the worker" | "write a full copy";

/** A note or a warning that a worker "may need a restart" names nobody, so only a fault counts for the worker. */
const handworks: readonly (readonly [RegExp, Handwork])[] = [
  [/\b[Rr]estart (?:the|each|every|all)(?: of the)? (?:nats-)?servers?\b/, "restart the servers"],
  [/WRONG: .*\b(?:worker|pull)s?\b.*\n.*\b[Rr]estart\b/, "restart the worker"],
  [/litestream replicate -once -force-snapshot/, "write a full copy"],
];

export const handworkIn = (text: string): readonly Handwork[] =>
  handworks.flatMap(([pattern, work]) => (pattern.test(text) ? [work] : []));

/** The commands that bring data back. The way back to the state before a recovery is not one of them. */
export const recoveriesIn = (text: string): readonly string[] =>
  instructionsIn(text).flatMap(({ command = "", condition, sentence }) =>
    /^relight (?:undo|restore) /.test(command) && condition !== "never" && !/^To go back|^Earlier/.test(sentence)
      ? [command]
      : [],
  );

const numberOf = (digits: string): number => Number(digits.replaceAll(",", ""));

const repeatPatterns = [
  /may get up to ([\d,]+) (?:more )?messages? twice/g,
  /([\d,]+) messages? will be delivered again/g,
];

/** How many messages a plan and its result say may or will be delivered again. */
export const repeatsIn = (text: string): number =>
  repeatPatterns
    .flatMap((pattern) => [...text.matchAll(pattern)])
    .reduce((sum, [, digits = ""]) => sum + numberOf(digits), 0);

const timeOf = (text = ""): number => Date.parse(`${text.replace(" ", "T")}Z`);

const gapPattern = /^ {2}(\S+): (?:([\d,]+) messages?, )?.*between (\S+ \S+) UTC and (\S+ \S+) UTC/gm;

/** The periods in which a result says that a stream's messages are lost. Times are cut to whole seconds. */
export const gapsIn = (text: string, stream: string): readonly Gap[] =>
  [...text.matchAll(gapPattern)].flatMap(([, name, count, from, until]) =>
    name === stream
      ? [{ from: timeOf(from), until: timeOf(until) + 1_000, messages: count ? numberOf(count) : Infinity }]
      : [],
  );
