import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import { withStartPosition } from "../../formats/edit/edit-consumers.ts";
import { effectiveFloor } from "../../formats/filestore/consumer-state.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerMove } from "../../repository/restores/consumer-move.ts";
import { type MergedConsumer, type MergedConsumers, pendingOf, stateAt } from "./merge-consumers.ts";

/**
 * Puts consumers of a merged stream where their moves say. They may have gone on since the moves were planned.
 * `sequences`: the stream's messages. Pure.
 */
export function withMoves(
  merged: MergedConsumers,
  moves: readonly ConsumerMove[],
  { sequences, returning }: { readonly sequences: SequenceRanges; readonly returning: SequenceRanges },
): MergedConsumers {
  const consumers = new Map(merged.consumers.map((one) => [one.name, one]));
  const outcomes = new Map(merged.outcomes.map((one) => [one.name, one]));
  const past = new Map(merged.past);
  for (const move of moves) {
    const { name, config, position } = move;
    const live = consumers.get(name);
    const consumer = live ?? { name, config: { name, ...config } };
    const state = withStartPosition(stateAt(consumer, ...placeOf(consumer, move, sequences)), consumer.config);
    consumers.set(name, { ...consumer, state });
    // The move counts from its own position, but older messages that the merge owes can put the consumer further back.
    const belowPosition = sequences.upTo(position).above(state.delivered.stream).count;
    const twice = move.again + move.unsure + belowPosition;
    const gets = Math.min(outcomes.get(name)?.gets ?? 0, returning.above(position).count);
    outcomes.set(name, { name, from: outcomes.get(name)?.from ?? "backup", gets, twice } satisfies MergedConsumer);
    past.set(name, {
      deliveries: 0,
      lateAcks: new SequenceRanges(),
      possiblyReceived: new SequenceRanges(),
      ...past.get(name),
      twice,
      redelivered: undefined,
      goesBack: undefined,
    });
  }
  return { consumers: [...consumers.values()], outcomes: [...outcomes.values()], past };
}

/** The last delivered sequence, and the messages below it that are pending. */
function placeOf(
  { state }: ArchivedConsumer,
  { position, kept, cause }: ConsumerMove,
  sequences: SequenceRanges,
): [number, SequenceRanges] {
  // The merge may owe it still older messages.
  const floor = cause === "ahead" && state ? Math.min(position, effectiveFloor(state)) : position;
  if (!kept) return [floor, new SequenceRanges()];
  const pending = SequenceRanges.from(kept.pending).intersection(sequences);
  // A replay discards the progress since the backup.
  if (cause === "time") return [kept.least, pending];
  const inFlight = state ? pendingOf(state).above(kept.least) : new SequenceRanges();
  return [Math.max(kept.least, state?.delivered.stream ?? 0), pending.union(inFlight)];
}
