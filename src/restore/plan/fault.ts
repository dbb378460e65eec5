import { RelightError } from "../../errors.ts";
import { codedRemarks, withRemarkCodes } from "./remarks.ts";

/** Something beside a restored stream's messages that is known to be wrong. It makes the exit code 3. */
export interface Fault {
  /** A sentence without its full stop. */
  readonly text: string;
  /** What to do. */
  readonly hint: string;
}

/** What a look at a stream's surroundings has found. A note tells what is unknown, and changes no exit code. */
export interface Findings {
  readonly faults: readonly Fault[];
  readonly notes: readonly string[];
}

type Some = { readonly [Key in keyof Findings]?: Findings[Key] | undefined };

/** It keeps the codes of the notes. Pure. */
export const joinFindings = (all: readonly Some[]): Findings =>
  withRemarkCodes(
    { faults: all.flatMap(({ faults = [] }) => faults), notes: all.flatMap(({ notes = [] }) => notes) },
    all.flatMap(codedRemarks),
  );

/** For views that have only a list of notes. Pure. */
export const notesWithFaults = ({ faults = [], notes = [] }: Some): readonly string[] => [
  ...faults.map(({ text, hint }) => `${text}. ${hint.replace(/\.$/, "")}`),
  ...notes,
];

/** Two lines for each fault. `about`: what its text begins with. Pure. */
export const faultLines = ({ faults = [] }: Some, about = ""): readonly string[] =>
  faults.flatMap(({ text, hint }) => [`Action required: ${about}${text}`, `  ${hint}`]);

/** An error of a change that has stopped halfway, with what is wrong around it. Pure. */
export const withFaults = (error: RelightError, faults: readonly Fault[]): RelightError =>
  new RelightError(error.code, [error.message, ...faults.map(({ text }) => text)].join("; "), {
    context: error.context,
  });
