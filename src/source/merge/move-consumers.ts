import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import { withStartPosition } from "../../formats/edit/edit-consumers.ts";
import { effectiveFloor } from "../../formats/filestore/consumer-state.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerMove } from "../../repository/restores/consumer-move.ts";
import { type MergedConsumer, type MergedConsumers, pendingOf, stateAt } from "./merge-consumers.ts";
import { keepsTimers, readDelays, readTimers } from "./pending-timers.ts";

interface MergedSequences {
  /** All messages of the merged stream. */
  readonly sequences: SequenceRanges;
  /** Those that the merge restores. */
  readonly returning: SequenceRanges;
}

/** Puts consumers of a merged stream where their moves say. They may have gone on since the moves were planned. Pure. */
export function withMoves(
  merged: MergedConsumers,
  moves: readonly ConsumerMove[],
  { sequences, returning }: MergedSequences,
): MergedConsumers {
  const consumers = new Map(merged.consumers.map((one) => [one.name, one]));
  const outcomes = new Map(merged.outcomes.map((one) => [one.name, one]));
  const past = new Map(merged.past);
  const lostTimers = new Set(merged.lostTimers);
  for (const move of moves) {
    const { name, config, position, kept } = move;
    const live = consumers.get(name);
    const consumer = live ?? { name, config: { name, ...config } };
    const [delivered, pending] = placeOf(consumer, move, { sequences, returning });
    // A replay also repeats the messages that are in progress.
    const timers = (move.cause === "time" ? readDelays : readTimers)(live, sequences);
    const state = withStartPosition(stateAt(consumer, delivered, pending, timers), consumer.config);
    if (!keepsTimers(state, timers)) lostTimers.add(name);
    consumers.set(name, { ...consumer, state });
    // The move has counted its own deliveries, but restored messages that the merge owes can come on top of those.
    const upcoming = sequences.above(delivered).union(pending);
    const uncounted = upcoming.upTo(kept?.least ?? position).difference(SequenceRanges.from(kept?.pending ?? []));
    const twice = move.again + move.unsure + uncounted.count;
    const gets = Math.min(outcomes.get(name)?.gets ?? 0, returning.intersection(upcoming).count);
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
  return { consumers: [...consumers.values()], outcomes: [...outcomes.values()], past, lostTimers: [...lostTimers] };
}

/** The last delivered sequence, and the messages below it that are pending. */
function placeOf(
  { state }: ArchivedConsumer,
  { position, kept, cause }: ConsumerMove,
  { sequences, returning }: MergedSequences,
): [number, SequenceRanges] {
  // Only a consumer that was ahead is moved by a merge that also restores messages. Its state has those that it is owed.
  const owed = cause === "ahead" ? state : undefined;
  if (!kept) return [owed ? Math.min(position, effectiveFloor(owed)) : position, new SequenceRanges()];
  const pending = SequenceRanges.from(kept.pending).intersection(sequences);
  if (owed && returning.count > 0) {
    return [owed.delivered.stream, pending.union(pendingOf(owed)).upTo(owed.delivered.stream)];
  }
  // A replay discards the progress since the backup.
  if (cause === "time") return [kept.least, pending];
  const inFlight = state ? pendingOf(state).above(kept.least) : new SequenceRanges();
  return [Math.max(kept.least, state?.delivered.stream ?? 0), pending.union(inFlight)];
}
