import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import { type ConsumerState, pendingAcks, redelivered } from "../../formats/filestore/consumer-state.ts";
import { PendingColumns } from "../../formats/filestore/pending-columns.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { filtersOf } from "../../jetstream/consumer-filters.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import { systemClock } from "../../system/clock.ts";
import { dayMs } from "../../time/duration.ts";
import type { Alignment } from "./align.ts";
import type { ConsumerPast, History } from "./history.ts";

/** What a merge means for one consumer. */
export interface MergedConsumer {
  readonly name: string;
  /** Who has it: only the backup, only the live stream, or both. */
  readonly from: "backup" | "live" | "both";
  /** Returning messages that it gets, because the backup does not show that it acknowledged them. */
  readonly gets: number;
  /** At most so many messages reach it that it has had before. */
  readonly twice: number;
}

/** The merged stream, for its consumers. Sets hold merged sequences. */
export interface ConsumersCase {
  readonly alignment: Alignment;
  readonly older: Pick<History, "consumers" | "past">;
  readonly newer: Pick<History, "consumers" | "sequences" | "lastSequence">;
  /** The names of the consumers that only the older history has, and that come back. */
  readonly comingBack: ReadonlySet<string>;
  readonly returning: SequenceRanges;
  readonly sequences: SequenceRanges;
  readonly lastSequence: number;
  /** By consumer. One that is not listed was created after the plan. */
  readonly unacknowledged: ReadonlyMap<string, SequenceRanges>;
  readonly startsAtFloors?: boolean | undefined;
}

/** A consumer goes back and keeps its order, unless that repeats more acknowledged messages than this. */
const mostRepeated = 1_000;
/** A cluster passes pending messages on in one entry of its meta group's log. */
const mostPending = 20_000;

/** Gives each consumer a position from which it gets all that it has not acknowledged. Pure. */
export function mergeConsumers(stream: ConsumersCase): {
  readonly consumers: readonly ArchivedConsumer[];
  readonly outcomes: readonly MergedConsumer[];
  readonly past: ReadonlyMap<string, ConsumerPast>;
} {
  const { older, newer, comingBack, alignment, unacknowledged } = stream;
  const before = new Map(older.consumers.map((one) => [one.name, one]));
  // The live ones are first: on a work queue, the later of two with overlapping filters is left out.
  const merged = newer.consumers.map((one) => mergeOne(one, before.get(one.name), stream));
  const names = new Set(newer.consumers.map(({ name }) => name));
  for (const consumer of older.consumers.filter(({ name }) => comingBack.has(name) && !names.has(name))) {
    const { name, state } = consumer;
    const gets = unacknowledged.get(name)?.count ?? 0;
    const moved =
      state &&
      stateAt(state, alignment.older.place(state.delivered.stream), alignment.older.placeAll(pendingOf(state)));
    merged.push([
      { ...consumer, state: moved },
      { name, from: "backup", gets, twice: gets },
    ]);
  }
  const outcomes = merged.map(([, outcome]) => outcome);
  const past = new Map(outcomes.map(({ name, twice }) => [name, { twice, deliveries: deliveriesOf(name, stream) }]));
  return { consumers: merged.map(([consumer]) => consumer), outcomes, past };
}

/** An upper bound. A consumer that was created again with its stream counts from 0. */
function deliveriesOf(name: string, { older, newer }: ConsumersCase): number {
  const counted = ({ consumers }: Pick<History, "consumers">): number =>
    consumers.find((one) => one.name === name)?.state?.delivered.consumer ?? 0;
  return (older.past?.get(name)?.deliveries ?? counted(older)) + counted(newer);
}

function mergeOne(
  consumer: ArchivedConsumer,
  before: ArchivedConsumer | undefined,
  stream: ConsumersCase,
): [ArchivedConsumer, MergedConsumer] {
  const { alignment, newer, sequences, returning } = stream;
  const { name, config, state = fresh } = consumer;
  const known = stream.unacknowledged.get(name);
  const wanted = known ?? ((config.deliver_policy ?? "all") === "all" ? returning : new SequenceRanges());
  const outcome = { name, from: before ? "both" : "live", gets: wanted.count } as const;
  if (!consumer.state && wanted.count === 0) return [consumer, { ...outcome, twice: 0 }];

  const next = newer.sequences.above(state.delivered.stream).first;
  const position = next > 0 ? alignment.newer.place(next) - 1 : stream.lastSequence;
  const waiting = alignment.newer.placeAll(pendingOf(state).intersection(newer.sequences));
  const open = wanted.upTo(position).union(waiting);
  // A purge of some subjects can move the floor over messages that stay, so the floor of the backup counts too.
  const oldFloor = before?.state && alignment.older.place(before.state.ackFloor.stream);
  const passed = oldFloor === undefined ? 0 : alignment.newer.placeAll(newer.sequences).above(oldFloor).first;
  const back = Math.min(open.first, passed || open.first) - 1;
  const between = open.count > 0 ? sequences.upTo(position).above(back).difference(open).count : 0;
  // With a filter, it has had only some of them.
  const repeated = before && filtersOf(config).length === 0 ? between : Math.min(between, deliveriesOf(name, stream));
  // A client may still acknowledge a message under its old sequence, which must not stand for a returning one.
  const inFlight = open.upTo(newer.lastSequence).above(state.ackFloor.stream);
  const isSafe = known !== undefined && (alignment.newer.last === 0 || inFlight.count === 0);
  const staysAhead =
    wanted.upTo(position).count === 0 ||
    (repeated > mostRepeated && open.count <= mostPending && isSafe && mayWait(config) && !stream.startsAtFloors);
  const merged = staysAhead ? stateAt(state, position, open) : stateAt(state, back, new SequenceRanges());
  // The merge of earlier backups may have set the consumer back already.
  const earlier = stream.older.past?.get(name)?.twice ?? 0;
  const had = Math.min(wanted.count, earlier + acknowledgedSince(wanted.count, state, before, alignment));
  const twice = had + (staysAhead ? 0 : repeated);
  return [
    { ...consumer, state: withPosition(merged, config) },
    { ...outcome, twice },
  ];
}

/** How many of the returning messages a consumer may have acknowledged between the backup and the loss. */
function acknowledgedSince(
  gets: number,
  { delivered }: ConsumerState,
  before: ArchivedConsumer | undefined,
  { relation }: Alignment,
): number {
  if (relation !== "continued") return before ? gets : 0;
  const deliveries = delivered.consumer - (before?.state?.ackFloor.consumer ?? 0);
  return deliveries < 0 ? gets : Math.min(gets, deliveries);
}

/** Whether messages may be listed as pending. The server delivers those again at once, and counts that as an attempt. */
const mayWait = ({ ack_policy, max_deliver, max_ack_pending, mem_storage }: ArchivedConsumer["config"]): boolean =>
  ack_policy === "explicit" && limitOf(max_deliver) > 2 && max_ack_pending !== 1 && mem_storage !== true;

const start = { consumer: 0, stream: 0 };
const fresh: ConsumerState = {
  delivered: start,
  ackFloor: start,
  pending: pendingAcks([]),
  redelivered: redelivered([]),
};

const pendingOf = ({ pending }: ConsumerState): SequenceRanges =>
  SequenceRanges.from(Array.from(pending.stream, (sequence) => [sequence, sequence] as const));

/** Delivery numbers ascend with the sequences, or an acknowledgement would move the floor over a pending message. */
function stateAt(state: ConsumerState, position: number, waiting: SequenceRanges): ConsumerState {
  const pending = new PendingColumns(waiting.count);
  const floor = waiting.count > 0 ? state.ackFloor.consumer : state.delivered.consumer;
  let delivery = floor;
  const longAgo = BigInt(systemClock.now() - dayMs) * 1_000_000n;
  for (const [first, last] of waiting) {
    for (let sequence = first; sequence <= last; sequence++) pending.add(sequence, ++delivery, longAgo);
  }
  return {
    delivered: { consumer: Math.max(state.delivered.consumer, delivery), stream: position },
    ackFloor: { consumer: floor, stream: waiting.count > 0 ? waiting.first - 1 : position },
    pending: pending.build(),
    redelivered: fresh.redelivered,
  };
}

/**
 * A server takes a state of zeros for none, and then starts the consumer by its deliver policy. One delivery also tells
 * the restored consumer from one that a controller has created.
 */
function withPosition(state: ConsumerState, config: ArchivedConsumer["config"]): ConsumerState {
  if (state.delivered.consumer > 0 || (config.deliver_policy ?? "all") === "all") return state;
  const begun = { consumer: 1, stream: state.delivered.stream };
  return { ...state, delivered: begun, ackFloor: begun };
}
