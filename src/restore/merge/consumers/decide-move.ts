import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import type { ConsumerConfig, ConsumerInfo } from "../../../jetstream/api-types.ts";
import type { ConsumerMove } from "../../../repository/restores/consumer-move.ts";
import { findRewindReason, type GoBackReason } from "../../../source/merge/rewind-reason.ts";

// A "move" gives a consumer the position that it should have. For example, a consumer acknowledged 1 to 40 and was
// deleted. Its successor started at 61 and has acknowledged up to 70, so 41 to 60 are a "gap". There are two remedies:
// - Rewind the consumer to 40, which repeats 61 to 70. A reset by the server can do that, and so can a swap.
// - Leave it at 70 and mark the gap as pending, so that the server redelivers only that. This takes a swap.

/**
 * The lifetime of one consumer under the name. A consumer that was deleted and created again has several. Each has
 * acknowledged the messages in the range (`after`, `position`].
 */
export interface Tenure {
  readonly after: number;
  readonly position: number;
  /** The stream had no earlier message when `position` was read. A floor also passes what is removed before delivery. */
  readonly firstHeld?: number | undefined;
  /** Nor had it these later ones. */
  readonly gaps?: SequenceRanges | undefined;
  /** The consumer may have advanced to this sequence after its last backup. */
  readonly mayHaveReached: number;
  /** Out-of-order acks above `position`. At most `maxCount` of those sequences match the consumer's filter. */
  readonly aboveFloor?: { readonly acknowledged: SequenceRanges; readonly maxCount: number } | undefined;
}

/** The input of `decideMove`. */
export interface MoveSituation {
  /** `time`: the operator has asked to replay from a point in time. Any other cause is a lost position. */
  readonly cause: ConsumerMove["cause"];
  /** The messages of the stream. */
  readonly sequences: SequenceRanges;
  readonly lastSequence: number;
  readonly isWorkQueue: boolean;
  /** The earlier holders of the name, oldest first. */
  readonly former: readonly Tenure[];
  /** Undefined if the consumer is missing. `delivered` may be beyond the stream's end. Messages above `floor` may be pending. */
  readonly live: (Omit<Tenure, "mayHaveReached"> & { readonly delivered: number; readonly floor?: number }) | undefined;
  readonly config: ConsumerConfig;
  /** The lowest position that a server-side reset can reach. Undefined if no reset is possible. */
  readonly resetsFrom: number | undefined;
  /** The operator prefers duplicates to out-of-order delivery, which rules out redeliveries. */
  readonly keepOrder: boolean;
  /** Set if a swap cannot mark single messages as pending, and so has to rewind the consumer. */
  readonly noRedeliveries: GoBackReason | undefined;
}

/** What a move means for the messages. The sets include sequences that the consumer's filter excludes. */
export interface MoveSets {
  /** Passed without a known delivery, and delivered after the move. These also count as `unsure`. */
  readonly missed: SequenceRanges;
  /** Delivered a second time. */
  readonly again: SequenceRanges;
  /** Delivered, and possibly for the second time. */
  readonly unsure: SequenceRanges;
  /** Acknowledged by an earlier consumer, and no longer delivered to the live one. */
  readonly skipped: SequenceRanges;
  /** Never acknowledged, and no longer in the stream. */
  readonly gone: SequenceRanges;
}

export interface MoveDecision extends Pick<ConsumerMove, "position" | "kept" | "because" | "avoidsReset">, MoveSets {
  /** `reset` uses the server's API, `swap` rebuilds the stream, and `none` leaves the consumer where it is. */
  readonly way: "none" | "reset" | "swap";
}

const between = (after: number, last: number): SequenceRanges =>
  SequenceRanges.from(last > after ? [[after + 1, last]] : []);

const unionOf = (sets: readonly SequenceRanges[]): SequenceRanges =>
  sets.reduce((union, set) => union.union(set), new SequenceRanges());

/** The messages that had been removed when a position was read, have come back since, and that the live consumer awaits. */
function findUnproven({ firstHeld = 0, gaps, position }: Tenure, { live, sequences }: MoveSituation): SequenceRanges {
  if (!live) return new SequenceRanges();
  const removed = between(0, firstHeld - 1).union(gaps ?? new SequenceRanges());
  return sequences
    .above(live.floor ?? live.delivered)
    .upTo(position)
    .intersection(removed);
}

/** The acknowledged sequences. A rewind to a point in time discards the acks of the live consumer. */
function findAcknowledged(situation: MoveSituation): SequenceRanges {
  const { cause, former, live, sequences, lastSequence, isWorkQueue } = situation;
  const upToFloors = former.map((one) => between(one.after, one.position).difference(findUnproven(one, situation)));
  if (live && cause !== "time") upToFloors.push(between(live.after, live.position));
  const aboveFloors = former.map(({ aboveFloor }) => aboveFloor?.acknowledged ?? new SequenceRanges());
  const all = unionOf([...upToFloors, ...aboveFloors]).upTo(lastSequence);
  // A work queue deletes acknowledged jobs, so any job that it still has is unfinished.
  return isWorkQueue ? all.difference(sequences) : all;
}

/** The last message that was acknowledged, or that the live consumer has passed. */
function lastReached(situation: MoveSituation): number {
  const { cause, live, sequences } = situation;
  return Math.max(
    findAcknowledged(situation).intersection(sequences).last,
    cause === "time" ? 0 : (live?.position ?? 0),
  );
}

/** The unacknowledged messages that consumers have passed. The caller applies the filter to only these. Pure. */
export const findDeliveryGaps = (situation: MoveSituation): SequenceRanges =>
  situation.sequences.upTo(lastReached(situation)).difference(findAcknowledged(situation));

/** A reset blocks no publisher, so it is preferred to a swap if it repeats at most this many acknowledged messages. */
const maxRepeatsOfReset = 100;

/**
 * The messages between the live consumer's floor and its last delivery. It has received them all, and the server does not
 * say which ones it has acknowledged. In a work queue they are all pending, so a move changes nothing for them.
 */
function aboveLiveFloor({ live, sequences, isWorkQueue }: MoveSituation): SequenceRanges {
  return live && !isWorkQueue ? sequences.above(live.position).upTo(live.delivered) : new SequenceRanges();
}

/**
 * Decides where a consumer goes so that it misses no message and repeats as few as possible, and how it gets there.
 * `gaps`: the result of {@link findDeliveryGaps}, reduced to the consumer's filter. Pure.
 */
export function decideMove(situation: MoveSituation, gaps: SequenceRanges): MoveDecision {
  const progress = measureProgress(situation, gaps);
  const { way, because, avoidsReset, redelivers } = chooseMethod(situation, progress, gaps);
  const effects = predictEffects(situation, progress, redelivers);
  return {
    way: progress.needsMove || effects.skipped.count > 0 ? way : "none",
    position: progress.targetFloor,
    kept: findKeptProgress(situation, progress, gaps, redelivers),
    because,
    ...(avoidsReset && { avoidsReset }),
    ...effects,
  };
}

/**
 * A consumer keeps whatever progress it makes until the move. The result has its minimum position (`least`), and the
 * messages to redeliver. Undefined if the consumer is rewound, which discards that progress.
 */
function findKeptProgress(
  { cause, sequences }: MoveSituation,
  { targetFloor, acknowledged, outstandingBehindLive, isPastStreamEnd }: Progress,
  gaps: SequenceRanges,
  redelivers: boolean,
): MoveDecision["kept"] {
  if (redelivers) {
    const lastAcknowledged = acknowledged.intersection(sequences).last;
    return { least: Math.max(lastAcknowledged, gaps.last), pending: [...gaps] };
  }
  const isRewound = gaps.count > 0 || outstandingBehindLive.count > 0 || isPastStreamEnd || cause === "time";
  return isRewound ? undefined : { least: targetFloor, pending: [] };
}

/** Where the consumer is, compared with where it should be. */
interface Progress {
  /** The ack floor that it should have. */
  readonly targetFloor: number;
  readonly acknowledged: SequenceRanges;
  /** The messages that still have to be delivered. */
  readonly outstanding: SequenceRanges;
  /** The outstanding messages that the live consumer has moved past. */
  readonly outstandingBehindLive: SequenceRanges;
  /** For a rewind to a point in time: what the live consumer has received. */
  readonly receivedByLive: SequenceRanges;
  /** The live consumer's deliveries above its floor, if it has to go back behind them. */
  readonly inFlight: SequenceRanges;
  /** What a plain rewind to `targetFloor` would deliver again. */
  readonly repeatedByRewind: SequenceRanges;
  /** What the live consumer would receive without a move. */
  readonly aheadOfLive: SequenceRanges;
  /** The live consumer is beyond the end of the stream. */
  readonly isPastStreamEnd: boolean;
  readonly needsMove: boolean;
}

function measureProgress(situation: MoveSituation, gaps: SequenceRanges): Progress {
  const { sequences, lastSequence, live } = situation;
  const acknowledged = findAcknowledged(situation);
  const outstanding = gaps.union(sequences.above(lastReached(situation)));
  const beforeOutstanding = outstanding.count > 0 ? outstanding.first - 1 : lastSequence;
  // The floor goes just before the first gap. Without gaps it goes to the last ack, but never past an outstanding
  // message.
  const targetFloor = gaps.count > 0 ? gaps.first - 1 : Math.min(acknowledged.last, beforeOutstanding);

  const { outstandingBehindLive, receivedByLive, inFlight } = measureLiveDeliveries(
    situation,
    outstanding,
    targetFloor,
  );
  const repeatedByRewind = acknowledged.intersection(sequences).above(targetFloor).union(inFlight);

  const aheadOfLive = sequences.above(live?.delivered ?? lastSequence);
  const isPastStreamEnd = live !== undefined && live.delivered > lastSequence;
  const wouldRepeatAcknowledged = acknowledged.upTo(targetFloor).intersection(aheadOfLive).count > 0;
  const needsMove = !live || isPastStreamEnd || wouldRepeatAcknowledged || outstandingBehindLive.count > 0;
  return {
    targetFloor,
    acknowledged,
    outstanding,
    outstandingBehindLive,
    receivedByLive,
    inFlight,
    repeatedByRewind,
    aheadOfLive,
    isPastStreamEnd,
    needsMove,
  };
}

function measureLiveDeliveries(
  situation: MoveSituation,
  outstanding: SequenceRanges,
  targetFloor: number,
): Pick<Progress, "outstandingBehindLive" | "receivedByLive" | "inFlight"> {
  const { cause, live } = situation;
  const liveFloor = live?.position ?? 0;
  const deliveredAboveFloor = aboveLiveFloor(situation);
  const none = new SequenceRanges();
  if (cause === "time") {
    // A replay repeats deliveries whether or not they were acknowledged.
    const lastDelivered = Math.max(liveFloor, deliveredAboveFloor.last);
    const receivedByLive = live ? between(live.after, lastDelivered) : none;
    return { outstandingBehindLive: outstanding.upTo(lastDelivered), receivedByLive, inFlight: none };
  }
  const outstandingBehindLive = outstanding.upTo(liveFloor);
  const inFlight = outstandingBehindLive.count > 0 ? deliveredAboveFloor.above(targetFloor) : none;
  return { outstandingBehindLive, receivedByLive: none, inFlight };
}

interface Method extends Pick<MoveDecision, "way" | "because"> {
  /** A reset is possible, but would repeat too many messages. */
  readonly avoidsReset: boolean;
  /** The swap marks only the gaps as pending, instead of rewinding the consumer. */
  readonly redelivers: boolean;
}

/** A reset sets one position, so it cannot keep the acknowledgements above a pending message. A swap can. */
function chooseMethod(situation: MoveSituation, progress: Progress, gaps: SequenceRanges): Method {
  const { former, resetsFrom } = situation;
  const { targetFloor, repeatedByRewind, isPastStreamEnd, needsMove } = progress;
  const obstacle = whyNoRedeliveries(situation, gaps);
  const canRedeliver = !obstacle && !isPastStreamEnd;
  // Only the out-of-order acks of former consumers count against a reset. If the consumer could stay where it is, a
  // reset must not repeat any of them.
  const maxAcksAboveFloor = Math.max(0, ...former.map(({ aboveFloor }) => aboveFloor?.maxCount ?? 0));
  const toleratedRepeats = needsMove ? maxRepeatsOfReset : 0;
  const prefersSwap = canRedeliver && Math.min(repeatedByRewind.count, maxAcksAboveFloor) > toleratedRepeats;
  const canReset = resetsFrom !== undefined && targetFloor >= resetsFrom;
  if (canReset && !prefersSwap) return { way: "reset", avoidsReset: false, redelivers: false };
  // A rewind that repeats nothing needs no redeliveries.
  if (repeatedByRewind.count === 0) return { way: "swap", avoidsReset: false, redelivers: false };
  return { way: "swap", because: obstacle, avoidsReset: canReset, redelivers: canRedeliver };
}

function predictEffects(situation: MoveSituation, progress: Progress, redelivers: boolean): MoveSets {
  const { cause, sequences, lastSequence, former, isWorkQueue } = situation;
  const {
    targetFloor,
    acknowledged,
    outstanding,
    outstandingBehindLive,
    receivedByLive,
    inFlight,
    repeatedByRewind,
    aheadOfLive,
  } = progress;
  const replayed = outstandingBehindLive.intersection(receivedByLive);
  const unknown = unionOf(
    former.map((tenure) => between(tenure.position, tenure.mayHaveReached).union(findUnproven(tenure, situation))),
  );
  // Nothing proves that a missed message was never delivered: delivery counts restart or go back with a lost disk.
  const maybeReceived = outstanding.intersection(unknown).union(outstandingBehindLive).difference(receivedByLive);
  const keptAcks = redelivers ? acknowledged : acknowledged.upTo(targetFloor);
  // The jobs that a work queue lacks were most likely finished.
  const countsGone = !isWorkQueue || cause === "time";
  return {
    missed: outstandingBehindLive.difference(receivedByLive),
    again: redelivers ? replayed : repeatedByRewind.union(replayed),
    // Without its exact state, a swap restarts the live consumer at its floor.
    unsure: redelivers ? maybeReceived.union(inFlight) : maybeReceived,
    skipped: keptAcks.intersection(aheadOfLive),
    gone: countsGone ? between(0, lastSequence).difference(acknowledged).difference(sequences) : new SequenceRanges(),
  };
}

/**
 * Finds a message that a new consumer has certainly passed without a delivery. `passed` holds its messages from its creation
 * to its last delivery. If that is ten and it counts seven deliveries, it skipped at least the first three, and the result
 * is the sequence of the third. Returns 0 if the count proves no skip. Pure.
 */
export function lastUndelivered(passed: SequenceRanges, { delivered }: Pick<ConsumerInfo, "delivered">): number {
  let undelivered = passed.count - delivered.consumer_seq;
  if (undelivered <= 0) return 0;
  for (const [first, last] of passed) {
    if (undelivered <= last - first + 1) return first + undelivered - 1;
    undelivered -= last - first + 1;
  }
  return 0;
}

function whyNoRedeliveries(situation: MoveSituation, gaps: SequenceRanges): GoBackReason | undefined {
  const { config, keepOrder, noRedeliveries } = situation;
  // This checks only the consumer's settings, the size of the gaps and `keepOrder`. `noRedeliveries` covers the stream.
  const noDoubts = { startsAtFloors: false, isNew: false, mayBePurged: false, mayGetLateAcks: false };
  return findRewindReason({ ...noDoubts, config, pending: gaps.count, keepOrder }) ?? noRedeliveries;
}
