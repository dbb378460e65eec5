import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import type { ConsumerConfig, ConsumerInfo } from "../../../jetstream/api-types.ts";
import type { ConsumerMove } from "../../../repository/restores/consumer-move.ts";
import { findRewindReason, type GoBackReason } from "../../../source/merge/rewind-reason.ts";

/** One consumer that has had the name. It has acknowledged its messages after `after`, up to `position`. */
export interface Tenure {
  readonly after: number;
  readonly position: number;
  /** It may have gone on up to this sequence after its last backup. */
  readonly mayHaveReached: number;
  /** What it has acknowledged above `position`. `maxCount` is a limit for those that match its filter. */
  readonly aboveFloor?: { readonly acknowledged: SequenceRanges; readonly maxCount: number } | undefined;
}

/** All that decides where a consumer goes. */
export interface MoveSituation {
  readonly cause: ConsumerMove["cause"];
  /** The messages of the stream. */
  readonly sequences: SequenceRanges;
  readonly lastSequence: number;
  readonly isWorkQueue: boolean;
  /** The earlier holders of the name, oldest first. */
  readonly former: readonly Tenure[];
  /** Undefined if the consumer is missing. `delivered` may be beyond the stream's end. */
  readonly live: (Omit<Tenure, "mayHaveReached"> & { readonly delivered: number }) | undefined;
  readonly config: ConsumerConfig;
  /** The lowest position to which the server can reset it. Undefined: none. */
  readonly resetsFrom: number | undefined;
  readonly keepOrder: boolean;
  /** Why the swap can list no message as pending. */
  readonly noRedeliveries: GoBackReason | undefined;
}

/** Sets of the stream's sequences. They include those that the consumer's filter leaves out. */
export type MoveSets = Readonly<Record<"missed" | "again" | "unsure" | "skipped" | "gone", SequenceRanges>>;

export interface MoveDecision extends Pick<ConsumerMove, "position" | "kept" | "because" | "avoidsReset">, MoveSets {
  /** `none`: it is where it should be. */
  readonly way: "none" | "reset" | "swap";
}

const between = (after: number, last: number): SequenceRanges =>
  SequenceRanges.from(last > after ? [[after + 1, last]] : []);

const unionOf = (sets: readonly SequenceRanges[]): SequenceRanges =>
  sets.reduce((all, one) => all.union(one), new SequenceRanges());

/** The sequences that are finished, as far as the backups and the live consumer show. A time takes back all since then. */
function finished({ cause, former, live, sequences, lastSequence, isWorkQueue }: MoveSituation): SequenceRanges {
  const tenures = [...former, ...(live && cause !== "time" ? [live] : [])];
  const upToFloors = tenures.map(({ after, position }) => between(after, position));
  const aboveFloors = former.map(({ aboveFloor }) => aboveFloor?.acknowledged ?? new SequenceRanges());
  const all = unionOf([...upToFloors, ...aboveFloors]).upTo(lastSequence);
  // A work queue keeps no finished job.
  return isWorkQueue ? all.difference(sequences) : all;
}

/** The last message that is finished, or that the live consumer has passed. */
function reached(situation: MoveSituation): number {
  const { cause, live, sequences } = situation;
  return Math.max(finished(situation).intersection(sequences).last, cause === "time" ? 0 : (live?.position ?? 0));
}

/** The unfinished messages that consumers have passed. Only these need the consumer's filter to decide. Pure. */
export const findDeliveryGaps = (situation: MoveSituation): SequenceRanges =>
  situation.sequences.upTo(reached(situation)).difference(finished(situation));

/** A reset blocks no publisher, so it is preferred to a swap if it repeats at most this many acknowledged messages. */
const maxRepeatsOfReset = 100;

/**
 * The messages between the live consumer's floor and its last delivery. It has received them all, and the server does not
 * say which ones it has acknowledged. In a work queue they are all pending, so a move changes nothing for them.
 */
function aboveLiveFloor({ live, sequences, isWorkQueue }: MoveSituation): SequenceRanges {
  return live && !isWorkQueue ? sequences.above(live.position).upTo(live.delivered) : new SequenceRanges();
}

/** `gaps`: those of {@link findDeliveryGaps} that match the consumer's filter. Pure. */
export function decideMove(situation: MoveSituation, gaps: SequenceRanges): MoveDecision {
  const { cause, sequences, lastSequence, former, live, isWorkQueue } = situation;
  const isReplay = cause === "time";
  const none = new SequenceRanges();
  const done = finished(situation);
  const lastDone = done.intersection(sequences).last;
  const owed = gaps.union(sequences.above(reached(situation)));
  const position = gaps.count > 0 ? gaps.first - 1 : Math.min(done.last, (owed.first || lastSequence + 1) - 1);
  const aboveFloor = aboveLiveFloor(situation);
  const lastPassed = Math.max(live?.position ?? 0, isReplay ? aboveFloor.last : 0);
  const passed = owed.upTo(lastPassed);
  const isAhead = live !== undefined && live.delivered > lastSequence;
  const mayHaveHad = unionOf(former.map((one) => between(one.position, one.mayHaveReached)));
  const hadSince = isReplay && live ? between(live.after, lastPassed) : none;
  const liveProgress = !isReplay && passed.count > 0 ? aboveFloor.above(position) : none;
  const repeated = done.intersection(sequences).above(position).union(liveProgress);
  const upcoming = sequences.above(live?.delivered ?? lastSequence);
  const needsMove = !live || isAhead || passed.count + done.upTo(position).intersection(upcoming).count > 0;

  // A reset sets one position, so it cannot keep the acknowledgements above a pending message. A swap can.
  const obstacle = whyNoRedeliveries(situation, gaps);
  const acksAboveFloor = Math.min(repeated.count, Math.max(0, ...former.map((one) => one.aboveFloor?.maxCount ?? 0)));
  const prefersSwap = !obstacle && !isAhead && acksAboveFloor > (needsMove ? maxRepeatsOfReset : 0);
  const canReset = position >= (situation.resetsFrom ?? Number.POSITIVE_INFINITY);
  const resets = canReset && !prefersSwap;
  const because = repeated.count > 0 && !resets ? obstacle : undefined;
  const redelivers = repeated.count > 0 && !resets && !because && !isAhead;

  const skipped = (redelivers ? done : done.upTo(position)).intersection(upcoming);
  const isForward = gaps.count === 0 && passed.count === 0 && !isAhead && !isReplay;
  const least = redelivers ? Math.max(lastDone, gaps.last) : position;
  const replayed = passed.intersection(hadSince);
  const way = resets ? "reset" : "swap";
  return {
    way: needsMove || skipped.count > 0 ? way : "none",
    position,
    kept: redelivers || isForward ? { least, pending: [...gaps] } : undefined,
    because,
    ...(canReset && prefersSwap && { avoidsReset: true }),
    missed: passed.difference(hadSince),
    again: redelivers ? replayed : repeated.union(replayed),
    // Without its exact state, a swap restarts the live consumer at its floor.
    unsure: owed
      .intersection(mayHaveHad)
      .difference(hadSince)
      .union(redelivers ? liveProgress : none),
    skipped,
    // The jobs that a work queue lacks were most likely finished.
    gone:
      isWorkQueue && cause !== "time"
        ? new SequenceRanges()
        : between(0, lastSequence).difference(done).difference(sequences),
  };
}

/**
 * The last of the messages that a new consumer has passed before its first delivery; 0 if there is none. `passed`: its
 * messages from its creation to its last delivery. Undefined if redeliveries spoil the count. Pure.
 */
export function lastUndelivered(
  passed: SequenceRanges,
  { delivered, num_redelivered }: Pick<ConsumerInfo, "delivered" | "num_redelivered">,
): number | undefined {
  let undelivered = passed.count - delivered.consumer_seq;
  if (undelivered < 0 || num_redelivered > 0) return undefined;
  for (const [first, last] of undelivered > 0 ? passed : []) {
    if (undelivered <= last - first + 1) return first + undelivered - 1;
    undelivered -= last - first + 1;
  }
  return 0;
}

function whyNoRedeliveries(situation: MoveSituation, gaps: SequenceRanges): GoBackReason | undefined {
  const { config, keepOrder, noRedeliveries } = situation;
  const certain = { startsAtFloors: false, isNew: false, mayBePurged: false, mayGetLateAcks: false };
  return findRewindReason({ ...certain, config, pending: gaps.count, keepOrder }) ?? noRedeliveries;
}
