import type { Command } from "commander";
import { RelightError } from "../../errors.ts";
import type { MessageSelection, PayloadPattern } from "../../formats/edit/message-filter.ts";
import type { EditSpec } from "../../formats/edit/run-edit.ts";
import type { SubjectRule } from "../../formats/subjects/subject-map.ts";
import { Flag } from "../../hints/flag.ts";
import { addFlags } from "./flag-option.ts";

/** The flags of conversions and restores that cut a stream. */
export interface CutFlags {
  readonly subject?: readonly string[];
  readonly lastSeq?: number;
  readonly before?: bigint | undefined;
  readonly firstSeq?: number;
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
  readonly payloadMatch?: readonly PayloadPattern[];
  readonly excludePayloadMatch?: readonly PayloadPattern[];
}

/** Adds the flags with which `archive edit`, `ls`, `find` and `export` select messages. */
export const addSelectOptions = (command: Command): Command =>
  addFlags(command, [
    "subject",
    "excludeSubject",
    "after",
    "before",
    "firstSeq",
    "lastSeq",
    "header",
    "excludeHeader",
    "payloadMatch",
    "excludePayloadMatch",
  ]);

/** Adds the flags with which conversions and restores cut a stream. */
export const addCutOptions = (command: Command): Command => addFlags(command, ["subject", "lastSeq", "before"]);

export function selectionFromFlags(flags: SelectFlags): MessageSelection | undefined {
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
    throw new RelightError(
      "USAGE",
      `the first sequence (${firstSequence}) is greater than the last sequence (${lastSequence})`,
    );
  }
  if (after !== undefined && before !== undefined && after >= before) {
    throw new RelightError("USAGE", `${Flag.after} must be earlier than ${Flag.before}`);
  }
}

/** The flags as an edit takes them. */
export function cutSpec(flags: CutFlags): EditSpec {
  const select: MessageSelection = {
    subjects: flags.subject,
    firstSequence: flags.firstSeq,
    lastSequence: flags.lastSeq,
    before: flags.before,
  };
  return { select: isEmpty(select) ? undefined : select, subjectRules: flags.subjectMap };
}
