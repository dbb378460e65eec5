import { positionOf } from "../../../backup/loss/former-consumers.ts";
import { parseRfc3339 } from "../../../formats/rfc3339.ts";
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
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
import { canBeReset } from "../../send/publish/recreate-consumers.ts";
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
export interface MoveGround {
  /** The stream as it is afterwards. */
  readonly stream: History;
  /** Where the live messages are in it. */
  readonly shifts: Pick<Shifts, "place" | "last">;
  readonly consumers: readonly ConsumerInfo[];
  /** Undefined if the stream is swapped anyway, or the operator has asked for a swap. */
  readonly version: ServerVersion | undefined;
  readonly keepOrder: boolean;
  readonly noRedeliveries: GoBackReason | undefined;
  readonly signal: AbortSignal | undefined;
}

export interface PlannedMove {
  readonly way: MoveDecision["way"];
  readonly move: ConsumerMove;
}

/** No more is read only to count the messages of a filter. */
const maxCounted = { messages: 100_000, bytes: 256 * 1024 * 1024 };

/** Plans the undo of one consumer. It reads messages only for times and filters. Throws what the stream's source throws. */
export async function planMove(undo: ConsumerUndo, ground: MoveGround): Promise<PlannedMove> {
  const { name, former } = undo;
  const isToTime = undo.at !== undefined;
  const { stream, signal } = ground;
  const info = ground.consumers.find((one) => one.name === name);
  const [first, last] = [former[0], former.at(-1)] as [FormerConsumer, FormerConsumer];
  const config = info?.config ?? last.config;
  const subjects = filtersOf(config).filter((subject) => subject !== ">");
  const matching = async (among: SequenceRanges): Promise<SequenceRanges> =>
    subjects.length > 0 ? await selected(stream, among, { subjects }, signal) : among;
  const starts = await Array.fromAsync(former, (one) =>
    startOf(one.next?.start, ground, one === last && info ? { info, matching } : undefined),
  );
  const tenures = await Array.fromAsync(former, (one, at) =>
    tenureOf(one, starts[at - 1]?.after ?? 0, starts[at] as Start, ground),
  );
  const situation: MoveSituation = {
    ...ground,
    cause: isToTime ? "time" : last.cause,
    sequences: stream.sequences,
    lastSequence: stream.lastSequence,
    isWorkQueue: stream.description.config.retention === "workqueue",
    former: tenures,
    live: info && liveTenure(info, starts.at(-1)?.after ?? 0, ground),
    config,
    resetsFrom: await resetsFrom(config, ground),
  };
  const decision = decideMove(situation, await matching(findDeliveryGaps(situation)));
  const all = decision.missed.union(decision.again).union(decision.unsure).union(decision.skipped);
  const isEstimate = subjects.length > 0 && isTooMuch(all, stream);
  const own = isEstimate ? all : await matching(all);
  const count = (set: keyof MoveSets): number => decision[set].intersection(own).count;
  const { position, kept, because } = decision;
  const isInPlace = situation.live && situation.live.delivered <= stream.lastSequence;
  const changes = count("missed") + count("again") + count("skipped");
  const hasNothingToReplay = isToTime && info !== undefined && isUnchanged(last, info);
  const liveRepeats = situation.live ? situation.live.delivered - situation.live.position : 0;
  return {
    way: isInPlace && (changes === 0 || hasNothingToReplay) ? "none" : decision.way,
    move: {
      name,
      cause: situation.cause,
      ...(last.isStateLost && { isStateLost: last.isStateLost }),
      backup: first.backup ?? null,
      config: info ? undefined : config,
      from: info?.delivered.stream_seq ?? null,
      position,
      kept,
      missed: count("missed"),
      again: count("again"),
      unsure: Math.min(count("unsure"), deliveriesOf(former) + liveRepeats),
      skipped: count("skipped"),
      gone: Math.max(decision.gone.count, droppedWith(former, stream)),
      mayBeFewerGone: subjects.length > 0 || former.some(({ backlog }) => backlog),
      isEstimate,
      because,
      ...(decision.avoidsReset && { avoidsReset: true }),
    },
  };
}

/** `after`: where the live consumer began. */
function liveTenure(info: ConsumerInfo, after: number, { shifts }: MoveGround): MoveSituation["live"] {
  const delivered = shifts.place(info.delivered.stream_seq);
  // It has passed all messages before its start, even if a pending message keeps its floor below that.
  const position = Math.max(shifts.place(positionOf(info)), Math.min(after, delivered));
  return { after, position, delivered };
}

/** Whether a consumer with pending messages has neither received a new message nor acknowledged one since its backup. */
function isUnchanged({ position, aboveFloor, next }: FormerConsumer, info: ConsumerInfo): boolean {
  if (!aboveFloor || next || position !== positionOf(info)) return false;
  return aboveFloor.lastDelivered === info.delivered.stream_seq && aboveFloor.pendingCount === info.num_ack_pending;
}

/** What an interest stream has dropped with earlier consumers. A successor seems to have passed those messages. */
function droppedWith(former: readonly FormerConsumer[], { sequences }: History): number {
  const counts = former.map(({ position, backlog: { messages, last } = { messages: 0, last: position } }) =>
    Math.min(messages, last - position - sequences.above(position).upTo(last).count),
  );
  return counts.reduce((sum, count) => sum + Math.max(0, count), 0);
}

const deliveriesOf = (former: readonly FormerConsumer[]): number =>
  former.reduce((sum, { deliveries = Number.POSITIVE_INFINITY }) => sum + deliveries, 0);

function isTooMuch({ count }: SequenceRanges, { description, sequences }: History): boolean {
  const bytesEach = (description.facts.bytes ?? 0) / Math.max(1, sequences.count);
  return count > maxCounted.messages || count * bytesEach > maxCounted.bytes;
}

/** `after`: where it began. `next`: where its successor did. */
async function tenureOf(one: FormerConsumer, after: number, next: Start, ground: MoveGround): Promise<Tenure> {
  const { stream } = ground;
  // The stream may have gone back since that backup, and have given the same sequences to other messages.
  const known = await lastBefore(stream, (parseRfc3339(one.lastTime ?? "") ?? 0n) + 1n);
  const end = one.cause === "ahead" ? undefined : parseRfc3339(one.next?.created ?? one.foundAt);
  const reached = end === undefined ? stream.lastSequence : await lastBefore(stream, end);
  return {
    after,
    position: Math.min(await findFloor(one, ground), known),
    mayHaveReached: Math.max(reached, next.isSure ? 0 : next.after),
    // A consumer that was ahead gets no redeliveries, so only its floor matters.
    aboveFloor: one.cause === "ahead" ? undefined : acknowledgedAboveFloor(one, after, known),
  };
}

/** The ack floor of a former consumer, or its start if the server had not set the floor yet. */
async function findFloor({ position, aboveFloor, config }: FormerConsumer, ground: MoveGround): Promise<number> {
  if (!aboveFloor?.isFloorUnset) return position;
  const firstPending = aboveFloor.exact?.pending[0]?.[0];
  if (firstPending !== undefined) return firstPending - 1;
  return await findStartFloor(config, aboveFloor, searchedStream(ground.stream, ground.signal));
}

/** Only sequences above `after` and up to `lastKnown` count. */
function acknowledgedAboveFloor(former: FormerConsumer, after: number, lastKnown: number): Tenure["aboveFloor"] {
  if (!former.aboveFloor?.exact) return undefined;
  const { exact, deliveries, pendingCount } = former.aboveFloor;
  const first = Math.max(after, former.position) + 1;
  const last = Math.min(exact.upTo, lastKnown);
  const delivered = SequenceRanges.from(first <= last ? [[first, last]] : []);
  return {
    acknowledged: delivered.difference(SequenceRanges.from(exact.pending)),
    maxCount: deliveries - pendingCount,
  };
}

/** A consumer has had no message up to `after`. Unless that is sure, it may have had the last of them. */
interface Start {
  readonly after: number;
  readonly isSure: boolean;
}

/** How long a new consumer can take to choose its first message. */
const startingMs = { single: 1_000, replicated: 10_000 };

/** `counted`: the consumer if it is still live, with the way to find its messages. */
async function startOf(
  start: ConsumerStart | undefined,
  ground: MoveGround,
  counted?: { readonly info: ConsumerInfo; readonly matching: (among: SequenceRanges) => Promise<SequenceRanges> },
): Promise<Start> {
  const { stream } = ground;
  const after = await before(start, ground);
  if (!start?.isEarly) return { after, isSure: true };
  const passed = stream.sequences.above(after).upTo(counted?.info.delivered.stream_seq ?? 0);
  const canCount = counted && (filtersOf(counted.info.config).length === 0 || !isTooMuch(passed, stream));
  const skipped = canCount ? lastUndelivered(await counted.matching(passed), counted.info) : undefined;
  if (skipped !== undefined) return { after: Math.max(after, skipped), isSure: true };
  const waitMs = startingMs[(stream.description.config.num_replicas ?? 1) > 1 ? "replicated" : "single"];
  const latest = (parseRfc3339(start.time ?? "") ?? 0n) + BigInt(waitMs) * 1_000_000n;
  return { after: await lastBefore(stream, latest), isSure: false };
}

/** The sequence before the first message since a time. */
async function lastBefore(stream: History, time: bigint): Promise<number> {
  return ((await firstSince(stream, time))?.sequence ?? stream.lastSequence + 1) - 1;
}

async function before(start: ConsumerStart | undefined, { stream, shifts }: MoveGround): Promise<number> {
  if (start?.time !== undefined) return await lastBefore(stream, parseRfc3339(start.time) ?? 0n);
  return start?.sequence && start.sequence > 1 ? shifts.place(start.sequence - 1) : 0;
}

/** A server resets no consumer to before its start. */
async function resetsFrom(config: ConsumerConfig, ground: MoveGround): Promise<number | undefined> {
  if (!ground.version || !canBeReset(config, ground.version)) return undefined;
  const time = config.opt_start_time ? String(config.opt_start_time) : undefined;
  return await before({ time, sequence: Number(config.opt_start_seq ?? 1) }, ground);
}
