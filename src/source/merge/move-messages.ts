import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { BackupSource } from "../backup-source.ts";
import type { TwinRun } from "./find-twins.ts";
import type { ConsumerPast, History } from "./history.ts";
import { pendingOf } from "./merge-consumers.ts";
import { applyMerge, emptyMerge } from "./merge-histories.ts";
import { type Part, readParts } from "./read-parts.ts";
import { Shifts, shifted } from "./shifts.ts";

/** Messages whose sequences change by the same amount. */
export interface MovedRun {
  readonly sequences: SequenceRanges;
  readonly offset: number;
}

export interface Moves {
  /** The messages that stay in the history. No two may get the same place. */
  readonly runs: readonly MovedRun[];
  /** Second copies, which are removed. The offset leads to the copy that stays. */
  readonly copies?: readonly TwinRun[] | undefined;
  /** Messages of another stream, which keep their sequences. */
  readonly added?: Pick<Part, "source" | "sequences"> | undefined;
}

/**
 * A history with other sequences, whose consumers get every message that they have not acknowledged. Pure.
 *
 * A position can follow only messages that keep their order. So the others are merged in like lost ones, which makes them
 * pending or rewinds the consumer, and `past` records what the consumer may then receive twice.
 */
export function moveMessages(history: History, { runs, copies = [], added }: Moves): History {
  const inOrder = keepingOrder(runs);
  const staying = unionOf(inOrder.map(({ sequences }) => sequences));
  const steps = inOrder.map(({ sequences, offset }, at) => [at === 0 ? 0 : sequences.first, offset] as const);
  const parts: Part[] = runs
    .filter((run) => !inOrder.includes(run))
    .map(({ sequences, offset }) => ({ source: history.source, sequences, shift: offset }));
  if (added) parts.push({ ...added, shift: 0 });
  const returning = unionOf(parts.map(({ sequences, shift }) => shifted(sequences, shift)));

  const unacknowledged = new Map<string, SequenceRanges>();
  const received = new Map<string, SequenceRanges>();
  for (const { name, state } of history.consumers) {
    const passed = state ? history.sequences.upTo(state.delivered.stream).difference(pendingOf(state)) : undefined;
    const among = (sequences: SequenceRanges): SequenceRanges =>
      passed?.intersection(sequences) ?? new SequenceRanges();
    const finished = unionOf([
      among(history.sequences),
      ...copies.map((copy) => shifted(among(copy.newer), copy.offset)),
    ]);
    const places = unionOf(runs.map(({ sequences, offset }) => shifted(sequences.intersection(finished), offset)));
    unacknowledged.set(name, returning.difference(places));
    received.set(name, places);
  }

  const older = { ...history, source: sourceOf(history, parts), sequences: returning, consumers: [], past: new Map() };
  const unchanged = emptyMerge(older);
  const newer = { ...history, sequences: staying, lastSequence: staying.last };
  const alignment = { ...unchanged.alignment, newer: steps.length > 0 ? new Shifts(steps) : new Shifts() };
  const merge = { ...unchanged, alignment, returning, unacknowledged, continuesAfter: returning.last };
  const merged = applyMerge(merge, newer);
  const past = new Map<string, ConsumerPast>();
  for (const [name, before] of merged.past ?? []) {
    const possiblyReceived = before.possiblyReceived.union(received.get(name) ?? new SequenceRanges());
    past.set(name, { ...before, possiblyReceived });
  }
  return { ...merged, past, description: { ...merged.description, storedBy: undefined } };
}

/** The runs that `Shifts` can express, chosen from the end: they do not interleave, and their offsets never fall. */
function keepingOrder(runs: readonly MovedRun[]): MovedRun[] {
  const chosen: MovedRun[] = [];
  for (const run of runs.toSorted((a, b) => b.sequences.last - a.sequences.last)) {
    const first = Math.min(...chosen.map(({ sequences }) => sequences.first));
    const offset = chosen.at(-1)?.offset ?? run.offset;
    const precedes = run.offset < offset && run.sequences.last < first;
    if (run.offset >= 0 && (precedes || run.offset === offset)) chosen.push(run);
  }
  return chosen.sort((a, b) => a.sequences.first - b.sequences.first);
}

export const unionOf = (sets: readonly SequenceRanges[]): SequenceRanges =>
  sets.reduce((all, set) => all.union(set), new SequenceRanges());

const sourceOf = ({ source, description, lastSequence }: History, parts: readonly Part[]): BackupSource => ({
  stream: source.stream,
  location: source.location,
  describe: async () => description,
  consumers: async () => [],
  async *read(take, options) {
    yield* readParts(parts, take, options);
    return { lastSequence, lastTime: 0n };
  },
  close: async () => {},
});
