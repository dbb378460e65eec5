// All that the soak knows of Relight's wording: what a text tells its reader to do, and which losses it reports.
import { commandsIn } from "../../../src/hints/read-hint.ts";
import type { Gap } from "./judge.ts";

export type Handwork = "free the disk" | "stop" | "run its script" | "start" | "start empty" | "add a server";

/** When an instruction applies. */
export type Condition = "the name is lost" | "the name is kept" | "a store was emptied" | "never";

/** A sentence that asks for something. Handwork comes before the command. */
export interface Instruction {
  readonly sentence: string;
  readonly condition: Condition | undefined;
  readonly handwork: readonly Handwork[];
  /** The servers that it names. */
  readonly servers: readonly string[];
  /** A command for the shell of a server's host. */
  readonly script: string | undefined;
  readonly command: string | undefined;
  /** How long the command is to be repeated. */
  readonly until: "one of the servers leads" | "it succeeds" | undefined;
}

const script = /(?<=^On nats-\d, move .* aside: )mkdir .*/;

const handworks: readonly (readonly [RegExp, Handwork])[] = [
  [/Free up or repair the (?:server's )?storage/, "free the disk"],
  [/^Stop (?:nats-server on )?nats-\d/, "stop"],
  [script, "run its script"],
  [/^Restart nats-\d|^Start the server again|\brestart (?:it|the servers?)\b(?! under)/, "start"],
  [/move (?:the|its) store directory aside,? and restart (?:it )?under the same name/i, "start empty"],
  [/add (?:a server with a new name|servers with new names)/, "add a server"],
];

const conditions: readonly (readonly [RegExp, Condition])[] = [
  // No failure of the soak was intended, and there are always backups.
  [/^If .*\bintentional(?:ly)?\b|^If no backup exists/, "never"],
  [/^If nats-\d.* (?:is|are) permanently lost|^List other recovery options/, "the name is lost"],
  [/^After a restart with an empty store/, "a store was emptied"],
  [/^Check the (?:status|plan) again/, "the name is kept"],
];

const repetitions: readonly (readonly [RegExp, Instruction["until"]])[] = [
  [/^Repeat until .* is the leader/, "one of the servers leads"],
  [/retry while .* catches up/, "it succeeds"],
];

/** The instructions of an alarm's cure or of a command's output, in their order. */
export function instructionsIn(text: string): readonly Instruction[] {
  const commands = commandsIn(text);
  // Commands have full stops of their own, and may stand on the line after their sentence.
  const marked = commands.reduce((rest, command, at) => rest.replace(command, `«${at}»`), text);
  // The condition of "If ... permanently lost, keep it stopped. Then run" also applies to the command.
  const joined = marked.replace(/:\n +(?=«)/g, ": ").replace(/(permanently lost, keep [^.\n]*)\. Then /g, "$1, then ");
  const sentences = joined.split(/\n|(?<=\D\.|-\d\.) +(?=[A-Z])/);
  return sentences.flatMap((line): readonly Instruction[] => {
    const sentence = line.replace(/^\s*(?:\d+\.|Or\b:?|-)?\s*/, "");
    const command = commands[Number(/«(\d+)»/.exec(sentence)?.[1])];
    const handwork = handworks.flatMap(([pattern, work]) => (pattern.test(sentence) ? [work] : []));
    if (command === undefined && handwork.length === 0) return [];
    return [
      {
        sentence: sentence.replace(/«\d+»/g, "..."),
        condition: conditions.find(([pattern]) => pattern.test(sentence))?.[1],
        handwork,
        servers: sentence.match(/\bnats-\d\b/g) ?? [],
        script: script.exec(sentence)?.[0],
        // A command with a placeholder cannot be pasted, and one that only explains leads to no new step.
        command: command === undefined || /<[a-z ]+>| --explain\b/.test(command) ? undefined : command,
        until: repetitions.find(([pattern]) => pattern.test(sentence))?.[1],
      },
    ];
  });
}

/** Whether servers are to be started one after the other. */
export const asksForOneAtATime = (text: string): boolean => /one server at a time/.test(text);

/** Whether a command has stopped at the question that it would ask in a terminal. */
export const asksForConfirmation = (output: string): boolean =>
  /Rerun the command with --yes|then rerun with --yes|Pass --yes to skip/.test(output);

/** Whether a command is typed for the advice that it prints. */
export const givesAdvice = (command: string): boolean => /^relight cluster (?:status|plan|verify)\b/.test(command);

const numberOf = (digits = ""): number => Number(digits.replaceAll(",", ""));
const timeOf = (text = ""): number => Date.parse(`${text.replace(" ", "T")}Z`);

/** What would be lost without a disk is a warning, and no report. Times are cut to whole seconds. */
const gapPatterns: readonly (readonly [RegExp, (stream: string, ...found: string[]) => Gap])[] = [
  [
    /APP\/(\w+)(?=(?:, \S+)*: .* (?:written between |cannot be restored \()(\S+ \S+) UTC (?:and|to) (\S+ \S+) UTC)/g,
    (stream, from, until) => ({ stream, from: timeOf(from), until: timeOf(until) + 1_000 }),
  ],
  [
    /APP\/(\w+) (?:appears to have )?lost (?:sequences? |its last sequence number \()([\d,]*\d)(?: to ([\d,]*\d))?/g,
    (stream, first, last = first) => ({ stream, firstSequence: numberOf(first), lastSequence: numberOf(last) }),
  ],
  [
    /APP\/(\w+) (?:appears to have )?lost the most recent messages up to sequence ([\d,]*\d)/g,
    (stream, last) => ({ stream, firstSequence: 1, lastSequence: numberOf(last) }),
  ],
  [
    /APP\/(\w+) (?:appears to have )?lost [^.]*, and possibly (?:other )?messages published from (\S+) (\S+) to (?:(\S+) )?(\S+) UTC/g,
    (stream, day, from, lastDay = day, until = "") => ({
      stream,
      from: timeOf(`${day} ${from}`),
      until: timeOf(`${lastDay} ${until}`),
    }),
  ],
];

/** The losses that a text reports with their extent. */
export const gapsIn = (text: string): readonly Gap[] =>
  gapPatterns.flatMap(([pattern, gapOf]) =>
    [...text.matchAll(pattern)].map(([, stream = "", ...found]) => gapOf(stream, ...found)),
  );

/** Whether a text says that a consumer of a stream skips messages. */
export const reportsSkip = (text: string, stream: string, consumer: string): boolean =>
  new RegExp(`APP/${stream} [^.\\n]*consumers? ${consumer} [^.\\n]*skip`).test(text);
