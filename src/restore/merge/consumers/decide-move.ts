import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import type { ConsumerConfig, ConsumerInfo } from "../../../jetstream/api-types.ts";
import type { ConsumerMove } from "../../../repository/restores/consumer-move.ts";
import { type GoBackReason, whyGoBack } from "../../../source/merge/why-go-back.ts";

/** One consumer that has had the name. It has acknowledged its messages after `after`, up to `position`. */
export interface Tenure {
  readonly after: number;
  readonly position: number;
  /** It may have gone on up to this sequence after its last backup. */
  readonly mayHaveReached: number;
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

export interface MoveDecision extends Pick<ConsumerMove, "position" | "kept" | "because">, MoveSets {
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
  const all = unionOf(tenures.map(({ after, position }) => between(after, position))).upTo(lastSequence);
  // A work queue keeps no finished job.
  return isWorkQueue ? all.difference(sequences) : all;
}

/** The last message that is finished, or that the live consumer has passed. */
function reached(situation: MoveSituation): number {
  const { cause, live, sequences } = situation;
  return Math.max(finished(situation).intersection(sequences).last, cause === "time" ? 0 : (live?.position ?? 0));
}

/** The unfinished messages that consumers have passed. Only these need the consumer's filter to decide. Pure. */
export const gapsOf = (situation: MoveSituation): SequenceRanges =>
  situation.sequences.upTo(reached(situation)).difference(finished(situation));

/** `gaps`: those of {@link gapsOf} that match the consumer's filter. Pure. */
export function decideMove(situation: MoveSituation, gaps: SequenceRanges): MoveDecision {
  const { cause, sequences, lastSequence, former, live, isWorkQueue } = situation;
  const done = finished(situation);
  const lastDone = done.intersection(sequences).last;
  const owed = gaps.union(sequences.above(reached(situation)));
  const position = gaps.count > 0 ? gaps.first - 1 : Math.min(done.last, (owed.first || lastSequence + 1) - 1);
  const passed = owed.upTo(live?.position ?? 0);
  const isAhead = live !== undefined && live.delivered > lastSequence;
  const mayHaveHad = unionOf(former.map((one) => between(one.position, one.mayHaveReached)));
  const hadSince = cause === "time" && live ? between(live.after, live.position) : new SequenceRanges();
  const repeated = done.intersection(sequences).above(position);
  const canReset = position >= (situation.resetsFrom ?? Number.POSITIVE_INFINITY);
  const because = repeated.count > 0 && !canReset ? whyNoRedeliveries(situation, gaps) : undefined;
  const redelivers = repeated.count > 0 && !canReset && !because && !isAhead;
  const skipped = (redelivers ? done : done.upTo(position))
    .intersection(sequences)
    .above(live?.delivered ?? lastSequence);
  const isForward = gaps.count === 0 && passed.count === 0 && !isAhead && cause !== "time";
  const hasWork = !live || isAhead || passed.count + skipped.count > 0;
  return {
    way: !hasWork ? "none" : canReset ? "reset" : "swap",
    position,
    kept: redelivers || isForward ? { least: redelivers ? lastDone : position, pending: [...gaps] } : undefined,
    because,
    missed: passed.difference(hadSince),
    again: redelivers ? new SequenceRanges() : repeated.union(passed.intersection(hadSince)),
    unsure: owed.intersection(mayHaveHad).difference(hadSince),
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
  return whyGoBack({ ...certain, config, pending: gaps.count, keepOrder }) ?? noRedeliveries;
}
