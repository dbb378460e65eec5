import { type Command, InvalidArgumentError } from "commander";
import { RelightError } from "../../errors.ts";
import type { MessageSelection } from "../../formats/edit/message-filter.ts";
import type { EditSpec } from "../../formats/edit/run-edit.ts";
import type { SubjectRule } from "../../formats/subjects/subject-map.ts";
import { SubjectPattern } from "../../formats/subjects/subject-pattern.ts";
import { parseMessageTime } from "./moments.ts";
import { parsePositive } from "./values.ts";

/** The flags of conversions and restores that cut a stream. */
export interface CutFlags {
  readonly subject?: readonly string[];
  readonly untilSeq?: number;
  readonly untilTime?: bigint | undefined;
  readonly fromSeq?: number;
  readonly subjectMap?: readonly SubjectRule[];
}

/** The flags that select messages. */
export interface SelectFlags {
  readonly subject?: readonly string[];
  readonly excludeSubject?: readonly string[];
  readonly after?: bigint;
  readonly before?: bigint;
  readonly firstSeq?: number;
  readonly lastSeq?: number;
  readonly header?: readonly { readonly name: string; readonly value?: string }[];
  readonly excludeHeader?: readonly string[];
  readonly payloadMatch?: readonly RegExp[];
  readonly excludePayloadMatch?: readonly RegExp[];
}

/** The help of `--salvage`. */
export const salvageHelp = "use the readable part of a damaged backup, and list the rest (exit code 3)";

/** Adds the flags with which `archive edit`, `ls`, `find` and `export` select messages. */
export function addSelectOptions(command: Command): Command {
  return command
    .option("--subject <pattern>", "only messages whose subject matches; may be repeated", pattern)
    .option("--exclude-subject <pattern>", "no messages whose subject matches; may be repeated", pattern)
    .option("--after <time>", "only messages stored since this time, e.g. 2h or 14:02", parseMessageTime)
    .option("--before <time>", "only messages stored before this time, e.g. 2h or 14:02", parseMessageTime)
    .option("--first-seq <n>", "only messages from this sequence on", parsePositive)
    .option("--last-seq <n>", "only messages up to this sequence, inclusive", parsePositive)
    .option("--header <name[:value]>", "only messages with this header; may be repeated", header)
    .option("--exclude-header <name>", "no messages with this header; may be repeated", repeated)
    .option("--payload-match <regex>", "only messages whose payload matches; may be repeated", regex)
    .option("--exclude-payload-match <regex>", "no messages whose payload matches; may be repeated", regex);
}

/** Adds the flags with which conversions and restores cut a stream. */
export function addCutOptions(command: Command): Command {
  return command
    .option("--subject <pattern>", "only messages whose subject matches; may be repeated", pattern)
    .option("--until-seq <n>", "only messages up to this sequence, inclusive", parsePositive)
    .option(
      "--until-time <time>",
      "only messages stored up to this time, inclusive, e.g. 2h or 14:02",
      parseMessageTime,
    );
}

export function selectionOf(flags: SelectFlags): MessageSelection | undefined {
  const selection: MessageSelection = {
    subjects: flags.subject,
    excludeSubjects: flags.excludeSubject,
    after: flags.after,
    before: flags.before,
    firstSequence: flags.firstSeq,
    lastSequence: flags.lastSeq,
    headers: flags.header,
    excludeHeaders: flags.excludeHeader,
    payloads: flags.payloadMatch,
    excludePayloads: flags.excludePayloadMatch,
  };
  return isEmpty(selection) ? undefined : selection;
}

export const isEmpty = (fields: object): boolean => Object.values(fields).every((value) => value === undefined);

/** Throws USAGE for a selection that no message can pass. */
export function refuseEmptyRange({ firstSequence = 1, lastSequence, after, before }: MessageSelection): void {
  if (lastSequence !== undefined && firstSequence > lastSequence) {
    throw new RelightError("USAGE", `the first sequence, ${firstSequence}, is after the last one, ${lastSequence}`);
  }
  if (after !== undefined && before !== undefined && after >= before) {
    throw new RelightError("USAGE", "the time of --after is not before that of --before");
  }
}

/** The flags as an edit takes them. */
export function cutSpec(flags: CutFlags): EditSpec {
  const select: MessageSelection = {
    subjects: flags.subject,
    firstSequence: flags.fromSeq,
    lastSequence: flags.untilSeq,
    // `--until-time` is inclusive, and `before` is not.
    before: flags.untilTime === undefined ? undefined : flags.untilTime + 1n,
  };
  return { select: isEmpty(select) ? undefined : select, subjectRules: flags.subjectMap };
}

/** Parses `orders.*:archive.$1`, which renames the subjects that match. */
export function subjectRule(text: string, previous: readonly SubjectRule[] | undefined): SubjectRule[] {
  const at = text.indexOf(":");
  if (at <= 0 || at === text.length - 1)
    throw new InvalidArgumentError("Write FROM:TO, for instance orders.*:archive.$1.");
  return [...(previous ?? []), { from: text.slice(0, at), to: text.slice(at + 1) }];
}

function pattern(text: string, previous: readonly string[] | undefined): string[] {
  if (!SubjectPattern.isValid(text))
    throw new InvalidArgumentError(`"${text}" is not a subject pattern such as orders.* or orders.>.`);
  return [...(previous ?? []), text];
}

function repeated(text: string, previous: readonly string[] | undefined): string[] {
  return [...(previous ?? []), text];
}

function header(text: string, previous: SelectFlags["header"]): NonNullable<SelectFlags["header"]> {
  const at = text.indexOf(":");
  const one = at < 0 ? { name: text.trim() } : { name: text.slice(0, at).trim(), value: text.slice(at + 1).trim() };
  if (one.name === "") throw new InvalidArgumentError("Write NAME or NAME:VALUE.");
  return [...(previous ?? []), one];
}

/** Accepts flags in front, such as `(?i)`: users of the `nats` CLI write them as Go does. */
function regex(text: string, previous: readonly RegExp[] | undefined): RegExp[] {
  const [, flags = "", body = text] = /^\(\?([ims]+)\)(.*)$/s.exec(text) ?? [];
  try {
    return [...(previous ?? []), new RegExp(body, `${flags}u`)];
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}
