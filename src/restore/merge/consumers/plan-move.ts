import { positionOf } from "../../../backup/loss/former-consumers.ts";
import { parseRfc3339 } from "../../../formats/rfc3339.ts";
import { SequenceRanges, sequenceRange } from "../../../formats/sequence-ranges.ts";
import { findStartFloor } from "../../../jetstream/ack-floor.ts";
import type { ConsumerConfig, ConsumerInfo } from "../../../jetstream/api-types.ts";
import { filtersOf } from "../../../jetstream/consumer-filters.ts";
import type { ServerVersion } from "../../../jetstream/server-version.ts";
import type { ConsumerMove } from "../../../repository/restores/consumer-move.ts";
import type { ConsumerStart, FormerConsumer } from "../../../repository/snapshots/stream-record.ts";
import { firstSince, type History } from "../../../source/merge/history.ts";
import { searchedStream, selected } from "../../../source/merge/merge-histories.ts";
import type { GoBackReason } from "../../../source/merge/rewind-reason.ts";
import type { Shifts } from "../../../source/merge/shifts.ts";
import type { ConsumerUndo } from "../../plan/choices.ts";
import { canBeReset } from "../../plan/consumer-positions.ts";
import {
  decideMove,
  findDeliveryGaps,
  lastUndelivered,
  type MoveDecision,
  type MoveSets,
  type MoveSituation,
  type Tenure,
} from "./decide-move.ts";

/** The stream in which a consumer is moved. */
export interface MoveContext {
  /** The stream as it will be after the merge. */
  readonly stream: History;
  /** Maps the sequences of the live stream to those of `stream`. */
  readonly shifts: Pick<Shifts, "place" | "last">;
  readonly consumers: readonly ConsumerInfo[];
  /**
   * The server's version, if a reset is allowed. Undefined if the stream is swapped anyway, or the operator wants that.
   */
  readonly version: ServerVersion | undefined;
  readonly keepOrder: boolean;
  /** Set if a swap cannot mark single messages as pending, and so has to rewind the consumer. */
  readonly noRedeliveries: GoBackReason | undefined;
  readonly signal: AbortSignal | undefined;
}

export interface PlannedMove {
  readonly way: MoveDecision["way"];
  readonly move: ConsumerMove;
}

/** Above this size, the messages that match a filter are estimated and not counted. */
const maxCounted = { messages: 100_000, bytes: 256 * 1024 * 1024 };

/** A consumer that exists, with a function that selects the messages which match its filter. */
interface LiveConsumer {
  readonly info: ConsumerInfo;
  readonly matching: (among: SequenceRanges) => Promise<SequenceRanges>;
}

/**
 * Plans the undo of one consumer. Backups remember the "former" consumers that had its name. This translates their
 * positions into the stream's sequences, calls `decideMove`, and counts the affected messages. It reads messages only
 * to resolve times and filters. Throws the errors of the stream's source.
 */
export async function planMove(undo: ConsumerUndo, context: MoveContext): Promise<PlannedMove> {
  const { name, former } = undo;
  const { stream, signal } = context;
  const liveInfo = context.consumers.find((consumer) => consumer.name === name);
  const lastFormer = former.at(-1) as FormerConsumer;
  const config = liveInfo?.config ?? lastFormer.config;
  const subjects = filtersOf(config).filter((subject) => subject !== ">");
  const isFiltered = subjects.length > 0;
  const matching = async (among: SequenceRanges): Promise<SequenceRanges> =>
    isFiltered ? await selected(stream, among, { subjects }, signal) : among;

  const isReplay = undo.at !== undefined;
  const situation: MoveSituation = {
    ...(await readTenures(former, liveInfo && { info: liveInfo, matching }, context)),
    cause: isReplay ? "time" : lastFormer.cause,
    sequences: stream.sequences,
    lastSequence: stream.lastSequence,
    isWorkQueue: stream.description.config.retention === "workqueue",
    config,
    resetsFrom: await lowestResetPosition(config, context),
    keepOrder: context.keepOrder,
    noRedeliveries: context.noRedeliveries,
  };
  const decision = decideMove(situation, await matching(findDeliveryGaps(situation)));
  const counts = await countEffects(decision, stream, { isFiltered, matching });

  // A missing consumer, or one beyond the end of the stream, has to be moved even if no message is affected.
  const { live } = situation;
  const isWithinStream = live !== undefined && live.delivered <= stream.lastSequence;
  const changesNothing = counts.missed + counts.again + counts.skipped === 0;
  const hasNothingToReplay = isReplay && liveInfo !== undefined && isUnchanged(lastFormer, liveInfo);
  return {
    way: isWithinStream && (changesNothing || hasNothingToReplay) ? "none" : decision.way,
    move: {
      name,
      cause: situation.cause,
      ...(lastFormer.isStateLost && { isStateLost: lastFormer.isStateLost }),
      backup: former[0]?.backup ?? null,
      config: liveInfo ? undefined : config,
      from: liveInfo?.delivered.stream_seq ?? null,
      position: decision.position,
      kept: decision.kept,
      missed: counts.missed,
      again: counts.again,
      unsure: counts.unsure,
      skipped: counts.skipped,
      gone: Math.max(decision.gone.count, countDroppedBacklog(former, stream)),
      mayBeFewerGone: isFiltered || former.some(({ backlog }) => backlog),
      isEstimate: counts.isEstimate,
      because: decision.because,
      ...(decision.avoidsReset && { avoidsReset: true }),
    },
  };
}

/**
 * Counts the messages that the move delivers late (`missed`), twice (`again`), possibly twice (`unsure`) or no longer
 * (`skipped`). An estimate ignores the consumer's filter.
 */
async function countEffects(
  { missed, again, unsure, skipped }: MoveSets,
  stream: History,
  { isFiltered, matching }: { readonly isFiltered: boolean; readonly matching: LiveConsumer["matching"] },
) {
  const affected = missed.union(again).union(unsure).union(skipped);
  const isEstimate = isFiltered && isTooLargeToCount(affected, stream);
  const relevant = isEstimate ? affected : await matching(affected);
  const count = (sequences: SequenceRanges): number => sequences.intersection(relevant).count;
  return { missed: count(missed), again: count(again), unsure: count(unsure), skipped: count(skipped), isEstimate };
}

/**
 * A tenure is the range of sequences that one consumer of this name has acknowledged. Each former consumer records how
 * its successor started, and the successor of the last one is the live consumer.
 */
async function readTenures(
  former: readonly FormerConsumer[],
  live: LiveConsumer | undefined,
  context: MoveContext,
): Promise<Pick<MoveSituation, "former" | "live">> {
  const successorStarts = await Array.fromAsync(former, (consumer) =>
    findStart(consumer.next?.start, context, consumer === former.at(-1) ? live : undefined),
  );
  const isLiveSince = (index: number): boolean => former.slice(index).every(({ cause }) => cause === "skipped");
  const tenures = await Array.fromAsync(former, (consumer, index) =>
    readFormerTenure(
      consumer,
      successorStarts[index - 1]?.sequenceBeforeStart ?? 0,
      successorStarts[index] as Start,
      context,
    ).then((tenure) => withNarrowAcks(tenure, consumer, isLiveSince(index) ? live : undefined, context)),
  );
  return {
    former: tenures,
    live: live && liveTenure(live.info, successorStarts.at(-1)?.sequenceBeforeStart ?? 0, context),
  };
}

/** While its filter was narrow, a consumer still received the matching messages. Its floor confirms their acks. */
async function withNarrowAcks(
  tenure: Tenure,
  { narrowFilters, next }: FormerConsumer,
  live: LiveConsumer | undefined,
  { stream, shifts, signal }: MoveContext,
): Promise<Tenure> {
  if (!narrowFilters || !live) return tenure;
  const last = shifts.place(Math.min(positionOf(live.info), (next?.start.sequence ?? 1) - 1));
  let received = stream.sequences.above(tenure.position).upTo(last);
  for (const subjects of narrowFilters) received = await selected(stream, received, { subjects }, signal);
  const { acknowledged = new SequenceRanges(), maxCount = 0 } = tenure.aboveFloor ?? {};
  return { ...tenure, aboveFloor: { acknowledged: acknowledged.union(received), maxCount: maxCount + received.count } };
}

function liveTenure(info: ConsumerInfo, sequenceBeforeStart: number, { shifts }: MoveContext): MoveSituation["live"] {
  const delivered = shifts.place(info.delivered.stream_seq);
  // It has passed all messages before its start, even if a pending message keeps its floor below that.
  const position = Math.max(shifts.place(positionOf(info)), Math.min(sequenceBeforeStart, delivered));
  return { after: sequenceBeforeStart, position, delivered, floor: shifts.place(positionOf(info)) };
}

/** Whether a consumer with pending messages has neither received a new message nor acknowledged one since its backup. */
function isUnchanged({ position, aboveFloor, next }: FormerConsumer, info: ConsumerInfo): boolean {
  if (!aboveFloor || next || position !== positionOf(info)) return false;
  return aboveFloor.lastDelivered === info.delivered.stream_seq && aboveFloor.pendingCount === info.num_ack_pending;
}

/**
 * Counts the backlog that an interest stream dropped when former consumers were deleted. Positions do not show it,
 * because a successor seems to have passed those messages.
 */
function countDroppedBacklog(former: readonly FormerConsumer[], { sequences }: History): number {
  let dropped = 0;
  for (const { position, backlog } of former) {
    if (!backlog) continue;
    const remaining = sequences.above(position).upTo(backlog.last).count;
    dropped += Math.max(0, Math.min(backlog.messages, backlog.last - position - remaining));
  }
  return dropped;
}

function isTooLargeToCount({ count }: SequenceRanges, { description, sequences }: History): boolean {
  const bytesEach = (description.facts.bytes ?? 0) / Math.max(1, sequences.count);
  return count > maxCounted.messages || count * bytesEach > maxCounted.bytes;
}

async function readFormerTenure(
  consumer: FormerConsumer,
  sequenceBeforeStart: number,
  successor: Start,
  context: MoveContext,
): Promise<Tenure> {
  const { stream } = context;
  // After a rollback, new messages reuse sequences. An old position is valid only for messages that the backup saw.
  const lastBackedUpSequence = await lastSequenceBefore(stream, (parseRfc3339(consumer.lastTime ?? "") ?? 0n) + 1n);
  // The tenure of a consumer that was "ahead" ends at the position where it was found. Any other had ended by the time
  // its successor was created, or a backup detected the lost position.
  const endTime = consumer.cause === "ahead" ? undefined : parseRfc3339(consumer.next?.created ?? consumer.foundAt);
  const sequenceAtEnd =
    endTime === undefined ? successor.sequenceBeforeStart : await lastSequenceBefore(stream, endTime);
  return {
    after: sequenceBeforeStart,
    position: Math.min(await findFloor(consumer, context), lastBackedUpSequence),
    // Other streams remove what is acknowledged, so there a missing message confirms the position.
    ...(stream.description.config.retention === "limits" && {
      firstHeld: consumer.firstSequence,
      gaps: SequenceRanges.from(consumer.gaps ?? []),
    }),
    mayHaveReached: Math.max(sequenceAtEnd, successor.isExact ? 0 : successor.sequenceBeforeStart),
    // A consumer that was ahead gets no redeliveries, so only its floor matters.
    aboveFloor:
      consumer.cause === "ahead"
        ? undefined
        : acknowledgedAboveFloor(consumer, sequenceBeforeStart, lastBackedUpSequence),
  };
}

/** The ack floor of a former consumer, or its start if the server had not set the floor yet. */
async function findFloor(consumer: FormerConsumer, context: MoveContext): Promise<number> {
  const { position, aboveFloor } = consumer;
  if (!aboveFloor?.isFloorUnset) return position;
  const firstPending = aboveFloor.exact?.pending[0]?.[0];
  if (firstPending !== undefined) return firstPending - 1;
  return await findStartFloor(consumer, aboveFloor, searchedStream(context.stream, context.signal));
}

/** Only sequences above `sequenceBeforeStart` and up to `lastBackedUpSequence` count. */
function acknowledgedAboveFloor(
  former: FormerConsumer,
  sequenceBeforeStart: number,
  lastBackedUpSequence: number,
): Tenure["aboveFloor"] {
  if (!former.aboveFloor?.exact) return undefined;
  const { exact, deliveries, pendingCount } = former.aboveFloor;
  const first = Math.max(sequenceBeforeStart, former.position) + 1;
  const last = Math.min(exact.upTo, lastBackedUpSequence);
  const delivered = sequenceRange(first, last);
  return {
    acknowledged: delivered.difference(SequenceRanges.from(exact.pending)),
    maxCount: deliveries - pendingCount,
  };
}

/** A consumer started after this sequence. Unless `isExact`, that is an upper bound. */
interface Start {
  readonly sequenceBeforeStart: number;
  readonly isExact: boolean;
}

/** How long a new consumer can take to choose its first message. */
const startingMs = { single: 1_000, replicated: 10_000 };

/**
 * Finds where a consumer started. With `isEarly`, the recorded time is only a lower bound. The latest possible start is
 * then assumed, so that no message is missed. The delivery count of a live consumer can prove a later start, but never an
 * earlier one: a skipped message and a finished redelivery cancel out.
 */
async function findStart(
  start: ConsumerStart | undefined,
  context: MoveContext,
  live: LiveConsumer | undefined,
): Promise<Start> {
  const { stream } = context;
  const sequenceBeforeStart = await resolveStart(start, context);
  if (!start?.isEarly) return { sequenceBeforeStart, isExact: true };
  const waitMs = startingMs[(stream.description.config.num_replicas ?? 1) > 1 ? "replicated" : "single"];
  const latestStartNs = (parseRfc3339(start.time ?? "") ?? 0n) + BigInt(waitMs) * 1_000_000n;
  const latestByTime = await lastSequenceBefore(stream, latestStartNs);
  if (!live) return { sequenceBeforeStart: latestByTime, isExact: false };
  const passed = stream.sequences.above(sequenceBeforeStart).upTo(live.info.delivered.stream_seq);
  const canCount = filtersOf(live.info.config).length === 0 || !isTooLargeToCount(passed, stream);
  const lastSkipped = canCount ? lastUndelivered(await live.matching(passed), live.info) : 0;
  // It has received its last delivery, so it started no later.
  const latest = Math.min(latestByTime, Math.max(sequenceBeforeStart, live.info.delivered.stream_seq - 1));
  return { sequenceBeforeStart: Math.max(latest, lastSkipped), isExact: false };
}

/** The sequence before the first message since a time. */
async function lastSequenceBefore(stream: History, time: bigint): Promise<number> {
  return ((await firstSince(stream, time))?.sequence ?? stream.lastSequence + 1) - 1;
}

async function resolveStart(start: ConsumerStart | undefined, { stream, shifts }: MoveContext): Promise<number> {
  if (start?.time !== undefined) return await lastSequenceBefore(stream, parseRfc3339(start.time) ?? 0n);
  return start?.sequence && start.sequence > 1 ? shifts.place(start.sequence - 1) : 0;
}

/** The server cannot reset a consumer to before its configured start. Undefined if it cannot reset it at all. */
async function lowestResetPosition(config: ConsumerConfig, context: MoveContext): Promise<number | undefined> {
  if (!context.version || !canBeReset(config, context.version)) return undefined;
  const time = config.opt_start_time ? String(config.opt_start_time) : undefined;
  return await resolveStart({ time, sequence: Number(config.opt_start_seq ?? 1) }, context);
}
