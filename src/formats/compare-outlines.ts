import { countText } from "../text/text.ts";
import { SequenceRanges } from "./sequence-ranges.ts";
import { type CopyFindings, StreamComparer } from "./stream-comparer.ts";

/** Consecutive messages, with a hash of their sequences and content. */
export interface Run {
  readonly first: number;
  readonly last: number;
  readonly name: string;
}

/** The messages of a stream. With long runs it stays small; with runs of one message it shows which one differs. */
export interface Outline {
  readonly sequences: SequenceRanges;
  /** In ascending order. A sequence that is in no run may have any content. */
  readonly runs: readonly Run[];
}

/** The runs of `after` that `before` does not have with the same hash. Pure. */
export function changedRuns<After extends Run>(before: readonly Run[], after: readonly After[]): readonly After[] {
  const comparer = new StreamComparer(["before", "after"]);
  for (const [side, runs] of Object.entries({ before, after })) {
    const starts = runs.map(({ first }) => first);
    const names = runs.map(({ name }) => name);
    comparer.add(side, starts, names, Number.MAX_SAFE_INTEGER);
  }
  const [{ missing, unlike }] = comparer.findings() as [CopyFindings];
  const starts = missing.union(unlike);
  return starts.count === 0 ? [] : after.filter(({ first }) => starts.has(first));
}

/** The most places that are listed. */
const most = 5;

/** What differs, for a person; empty where every message is the same. Pure. */
export function compareOutlines(before: Outline, after: Outline): readonly string[] {
  const differences = [
    ...sequenceDifference(before.sequences.difference(after.sequences), "missing"),
    ...sequenceDifference(after.sequences.difference(before.sequences), "unexpected"),
  ];
  const changed = changedRuns(before.runs, after.runs);
  if ([...before.runs, ...after.runs].every(({ first, last }) => first === last)) {
    return [...differences, ...sequenceDifference(rangesOf(changed).intersection(rangesOf(before.runs)), "changed")];
  }
  // One missing message changes its run, and may move the borders of the following ones.
  if (differences.length > 0) return differences;
  return changed
    .slice(0, most)
    .map(({ first, last }) => `changed: at least one message in sequences ${first} to ${last}`);
}

const rangesOf = (runs: readonly Run[]): SequenceRanges =>
  SequenceRanges.from(runs.map(({ first, last }) => [first, last]));

/** "missing: 3 messages (sequence 4, 8-9)", as a list; empty if there are none. Pure. */
export function sequenceDifference(sequences: SequenceRanges, what: string): readonly string[] {
  if (sequences.count === 0) return [];
  const places: string[] = [];
  for (const [first, last] of sequences) {
    places.push(first === last ? `${first}` : `${first}-${last}`);
    if (places.length === most) break;
  }
  const more = sequences.runs > most ? ", ..." : "";
  return [`${what}: ${countText(sequences.count, "message")} (sequence ${places.join(", ")}${more})`];
}
