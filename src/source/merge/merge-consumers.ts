import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import { withStartPosition } from "../../formats/edit/edit-consumers.ts";
import {
  type ConsumerState,
  effectiveFloor,
  pendingAcks,
  redelivered,
} from "../../formats/filestore/consumer-state.ts";
import { PendingColumns } from "../../formats/filestore/pending-columns.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { filtersOf } from "../../jetstream/consumer-filters.ts";
import type { Alignment } from "./align.ts";
import type { ConsumerOrder, ConsumerPast, History } from "./history.ts";
import {
  keepsTimers,
  overdueTime,
  readDelays,
  readTimers,
  type Timers,
  timedSequences,
  withoutExposedTimers,
} from "./pending-timers.ts";
import { findRewindReason } from "./rewind-reason.ts";

/** What a merge means for one consumer. */
export interface MergedConsumer extends ConsumerOrder {
  readonly name: string;
  /** Who has it: only the backup, only the live stream, or both. */
  readonly from: "backup" | "live" | "both";
  /** Returning messages that it gets, because the backup does not show that it acknowledged them. */
  readonly gets: number;
  /** At most so many messages reach it that it has had before, with those of `goesBack`. */
  readonly twice: number;
  /** The total is unknown: `twice` leaves out the messages that a mirror or sourcing stream copies from its origins again. */
  readonly isUnbounded?: true | undefined;
  /** The part of `twice` that the live stream still has: a rollback or a recreation has set the consumer back. */
  readonly liveRepeats?: number | undefined;
}

/** The merged stream, for its consumers. Sets hold merged sequences. */
export interface ConsumersCase {
  readonly alignment: Alignment;
  readonly older: Pick<History, "consumers" | "past" | "lastSequence" | "description">;
  readonly newer: Pick<History, "consumers" | "past" | "sequences" | "lastSequence" | "description">;
  /** The names of the consumers that only the older history has, and that come back. */
  readonly comingBack: ReadonlySet<string>;
  readonly returning: SequenceRanges;
  /** See `Match`. */
  readonly elsewhere?: SequenceRanges | undefined;
  readonly sequences: SequenceRanges;
  readonly lastSequence: number;
  /** By consumer. One that is not listed was created after the plan. */
  readonly unacknowledged: ReadonlyMap<string, SequenceRanges>;
  /** Live consumers that are younger than the first backup. Their delivery counts omit those of an earlier namesake. */
  readonly createdSince?: ReadonlySet<string> | undefined;
  /** The live stream has had a restore or a merge since the first backup. */
  readonly isRestoredSince?: boolean | undefined;
  readonly startsAtFloors?: boolean | undefined;
  readonly keepOrder?: boolean | undefined;
}

export interface MergedConsumers {
  readonly consumers: readonly ArchivedConsumer[];
  readonly outcomes: readonly MergedConsumer[];
  readonly past: ReadonlyMap<string, ConsumerPast>;
  /** See `BackupDescription.lostTimers`. */
  readonly lostTimers: readonly string[];
}

/** Gives each consumer a position from which it gets all that it has not acknowledged. Pure. */
export function mergeConsumers(stream: ConsumersCase): MergedConsumers {
  const { older, newer, comingBack, alignment, unacknowledged } = stream;
  const before = new Map(older.consumers.map((one) => [one.name, one]));
  // The live ones are first: on a work queue, the later of two with overlapping filters is left out.
  const merged = newer.consumers.map((one) => mergeOne(one, before.get(one.name), stream));
  const names = new Set(newer.consumers.map(({ name }) => name));
  for (const consumer of older.consumers.filter(({ name }) => comingBack.has(name) && !names.has(name))) {
    const { name, state } = consumer;
    const gets = unacknowledged.get(name)?.count ?? 0;
    // A pending message that is not restored can make the server discard the whole state.
    const waiting = alignment.older.placeAll(pendingOf(state ?? fresh)).intersection(stream.sequences);
    const timers = readTimers(consumer, stream.sequences, alignment.older);
    const position = state ? returningPosition(state, stream) : 0;
    const moved = state && stateAt(consumer, position, waiting.upTo(position), timers);
    // The merge of earlier backups has chosen its position.
    const { redelivered, goesBack } = older.past?.get(name) ?? {};
    const order = { ...(redelivered && { redelivered }), ...(goesBack && { goesBack }) };
    const upcoming = possiblyReceived(name, stream).above(moved?.delivered.stream ?? 0);
    const liveRepeats = upcoming.difference(stream.returning).count;
    const duplicates = { twice: gets + liveRepeats, ...(liveRepeats > 0 && { liveRepeats }) };
    merged.push([
      { ...consumer, state: moved },
      { name, from: "backup", gets, ...duplicates, ...(gets > 0 && order) },
    ]);
  }
  const outcomes = merged.map(([, outcome]) => outcome);
  const past = new Map(
    outcomes.map(({ name, twice, redelivered, goesBack }) => [
      name,
      {
        twice,
        redelivered,
        goesBack,
        deliveries: deliveriesOf(name, stream),
        ackedDeliveries: newer.consumers.find((one) => one.name === name)?.state?.ackFloor.consumer,
        lateAcks: lateAcksOf(name, stream),
        possiblyReceived: possiblyReceived(name, stream),
      },
    ]),
  );
  const consumers = merged.map(([consumer]) => consumer);
  const live = new Map(newer.consumers.map((consumer) => [consumer.name, consumer]));
  const losesTimers = ({ name, state }: ArchivedConsumer): boolean => {
    if (newer.description.lostTimers?.includes(name)) return true;
    const wanted = unacknowledged.get(name) ?? new SequenceRanges();
    if (lostBackupTimers(name, wanted, stream)) return true;
    const consumer = live.get(name);
    return consumer !== undefined && !keepsTimers(state, mergedTimers(consumer, before.get(name), wanted, stream));
  };
  return { consumers, outcomes, past, lostTimers: consumers.filter(losesTimers).map(({ name }) => name) };
}

/**
 * Where a consumer resumes that only the older history has. If the newer one has one of its unfinished messages in another
 * order, that may lie anywhere among the newer messages, so the consumer goes back to the first of them.
 */
function returningPosition(state: ConsumerState, { alignment, newer, elsewhere }: ConsumersCase): number {
  const position = alignment.older.place(state.delivered.stream);
  const needsMovedMessage = elsewhere !== undefined && elsewhere.last > effectiveFloor(state);
  if (!needsMovedMessage || newer.sequences.count === 0) return position;
  return Math.min(position, alignment.newer.place(newer.sequences.first) - 1);
}

/** Whether one of the `wanted` messages may have had a timer that the older history lacks. Pure. */
export function lostBackupTimers(
  name: string,
  wanted: SequenceRanges,
  { older, alignment }: Pick<ConsumersCase, "older" | "alignment">,
): boolean {
  const { lostTimers, lastDelivered } = older.description;
  if (!lostTimers?.includes(name)) return false;
  return wanted.upTo(alignment.older.place(lastDelivered?.get(name)?.stream_seq ?? older.lastSequence)).count > 0;
}

/** A live message has the timer of the live consumer. A restored one has that of the backup, if it was delayed there. */
function mergedTimers(
  consumer: ArchivedConsumer,
  before: ArchivedConsumer | undefined,
  wanted: SequenceRanges,
  { alignment, newer }: ConsumersCase,
): Timers {
  const hasRows = consumer.state && consumer.state.pending.length + consumer.state.redelivered.length > 0;
  const live = hasRows ? readTimers(consumer, alignment.newer.placeAll(newer.sequences), alignment.newer) : [];
  return new Map([...readDelays(before, wanted, alignment.older), ...live]);
}

/**
 * Whether the delivery counts cover every live message that a consumer has finished. A server restart resets the count
 * of an in-memory consumer, and so does a restore that creates consumers by request. The undo of a later loss puts a
 * consumer after the messages that its predecessor finished, without adding them to its count.
 */
function hasCompleteCount({ config }: ArchivedConsumer, stream: ConsumersCase): boolean {
  if (config.mem_storage === true) return false;
  const keepsCounts = stream.alignment.relation === "continued" && !stream.startsAtFloors;
  return keepsCounts || !stream.isRestoredSince;
}

/** An upper bound. A consumer that was created again with its stream counts from 0. */
function deliveriesOf(name: string, { older, newer }: ConsumersCase): number {
  const counted = ({ consumers }: Pick<History, "consumers">): number =>
    consumers.find((one) => one.name === name)?.state?.delivered.consumer ?? 0;
  return (older.past?.get(name)?.deliveries ?? counted(older)) + counted(newer);
}

/**
 * The sequences under which a client may still acknowledge a message that has moved. Those above the last delivery count
 * too: until the deletion, even a held consumer serves push subscribers and pulls without an expiry.
 */
function lateAcksOf(name: string, { older, newer, alignment }: ConsumersCase): SequenceRanges {
  const consumer = newer.consumers.find((one) => one.name === name);
  const floor = consumer?.state?.ackFloor.stream ?? 0;
  const hasMoved = consumer !== undefined && alignment.newer.last > 0 && floor < newer.lastSequence;
  const own = SequenceRanges.from(hasMoved ? [[floor + 1, newer.lastSequence]] : []);
  // A stream that takes the name during a swap knows nothing of the clients of the first.
  const earlier = alignment.relation === "continued" ? undefined : older.past?.get(name)?.lateAcks;
  return earlier ? own.union(earlier) : own;
}

/**
 * The messages that a consumer may have received although its live state does not show that. A backup gives only a lower
 * bound of its progress, because the consumer kept working until the loss.
 *
 * Example: a backup has 262 messages and the floor 170. The server is rolled back to 58 messages and the floor 20. The
 * consumer will receive 21 to 262, and may have had all 242 of them, not only the 92 above the floor of the backup.
 */
function possiblyReceived(name: string, stream: ConsumersCase): SequenceRanges {
  const { older, newer, alignment, sequences } = stream;
  if (alignment.relation === "continued" && mayHaveLostProgress(name, stream)) return sequences;
  const recorded = ({ past }: Pick<History, "past">) => past?.get(name)?.possiblyReceived ?? new SequenceRanges();
  const lost =
    alignment.relation === "continued"
      ? alignment.older.placeAll(recorded(older))
      : sequences.upTo(alignment.older.place(older.lastSequence));
  // The newer side has a record if it is a mirror whose messages have had other sequences.
  return lost.union(alignment.newer.placeAll(recorded(newer))).intersection(sequences);
}

/**
 * Whether a consumer may have been recreated or set back while its stream continued. Nothing then shows what it has had,
 * so the bound is every message that it will receive. A restore hides a recreation, because it resets creation times.
 */
function mayHaveLostProgress(name: string, stream: ConsumersCase): boolean {
  const { older, newer, alignment, createdSince, isRestoredSince } = stream;
  const backedUp = older.consumers.find((consumer) => consumer.name === name);
  const live = newer.consumers.find((consumer) => consumer.name === name);
  if (!backedUp || !live) return false;
  if (isRestoredSince || createdSince?.has(name)) return true;
  if (!backedUp.state || !live.state) return false;
  return mergedPosition(live.state, stream) < alignment.older.place(backedUp.state.ackFloor.stream);
}

/** The merged sequence before the next live message that a consumer will receive. */
function mergedPosition({ delivered }: ConsumerState, { newer, alignment, lastSequence }: ConsumersCase): number {
  const next = newer.sequences.above(delivered.stream).first;
  return next > 0 ? alignment.newer.place(next) - 1 : lastSequence;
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
  const received = possiblyReceived(name, stream);
  // Without a state, its deliver policy can select any message.
  if (!consumer.state && wanted.count === 0) return [consumer, { ...outcome, twice: received.count }];

  const position = mergedPosition(state, stream);
  const waiting = alignment.newer.placeAll(pendingOf(state).intersection(newer.sequences));
  const isPendingExposed = waiting.intersection(lateAcksOf(name, stream)).count > 0;
  if (isPendingExposed && wanted.upTo(position).count > 0) return mergeFromFloor(consumer, before, stream);
  const open = wanted.upTo(position).union(waiting);
  // A purge of some subjects can move the floor over messages that stay, so the floor of the backup counts too.
  const oldFloor = before?.state && alignment.older.place(effectiveFloor(before.state));
  const passed = oldFloor === undefined ? 0 : alignment.newer.placeAll(newer.sequences).above(oldFloor).first;
  const back = Math.min(open.first, passed || open.first) - 1;
  const between = open.count > 0 ? sequences.upTo(position).above(back).difference(open).count : 0;
  // With a filter, it has had only some of them.
  const isExact = before !== undefined && filtersOf(config).length === 0;
  const isCappedByCount = !isExact && hasCompleteCount(consumer, stream);
  const repeated = isCappedByCount ? Math.min(between, deliveriesOf(name, stream)) : between;
  // Going back keeps the order, and may cost nothing. A work queue has no finished jobs.
  const isFree =
    repeated === 0 ||
    newer.description.config.retention === "workqueue" ||
    (isCappedByCount && isIdle(name, state, before, stream));
  const rewindReason = (pending: SequenceRanges, wasPending: boolean) =>
    findRewindReason({
      config,
      pending: pending.count,
      wasPending,
      keepOrder: stream.keepOrder === true,
      startsAtFloors: stream.startsAtFloors === true,
      isNew: known === undefined,
      mayBePurged: alignment.relation !== "created-anew" && passed > 0 && passed <= position,
      mayGetLateAcks: pending.intersection(lateAcksOf(name, stream)).count > 0,
    });
  const because = rewindReason(open, false);
  const behind = wanted.upTo(position).count;
  const staysAhead = behind === 0 || (!isFree && because === undefined);
  // A message above the position cannot have a timer. So if it is safe, a consumer goes back only to the last timer.
  const timers = withoutExposedTimers(mergedTimers(consumer, before, wanted, stream), state, alignment.newer);
  const timed = timedSequences(timers).upTo(position);
  const upToTimers = open.upTo(timed.last);
  const untimed = upToTimers.difference(timed).count;
  const stopsAtTimers = !staysAhead && timed.count > 0 && rewindReason(upToTimers, untimed === 0) === undefined;
  const backTo = stopsAtTimers ? timed.last : back;
  const resumesAfter = staysAhead ? position : backTo;
  const merged = stateAt(consumer, resumesAfter, open.upTo(resumesAfter), timers);
  const catchUp = because
    ? { goesBack: { because, repeats: repeated, isExact: isExact && !stopsAtTimers } }
    : { redelivered: behind };
  const freeOrder = stopsAtTimers && untimed > 0 ? { redelivered: untimed } : {};
  const order: ConsumerOrder = behind === 0 || isFree ? freeOrder : catchUp;
  // The merge of earlier backups may have set the consumer back already.
  const { twice: earlier = 0, ackedDeliveries = before?.state?.ackFloor.consumer ?? 0 } =
    stream.older.past?.get(name) ?? {};
  const wantedRepeats = Math.max(
    wanted.intersection(received).count,
    Math.min(wanted.count, earlier + acknowledgedSince(wanted.count, consumer, ackedDeliveries)),
    acknowledgedAboveFloor(wanted, consumer, stream),
  );
  // It receives everything above its position, including what the backup shows as acknowledged.
  const upcomingRepeats = received.above(position).difference(wanted);
  const liveRepeats = upcomingRepeats.difference(returning).count;
  const twice = wantedRepeats + upcomingRepeats.count + (staysAhead ? 0 : repeated);
  return [
    { ...consumer, state: withStartPosition(merged, config) },
    { ...outcome, twice, ...(liveRepeats > 0 && { liveRepeats }), ...order },
  ];
}

/**
 * Resumes a consumer before its first pending message, which a late ack could hit after the renumbering. The plan has
 * assumed this position, because servers do not list pending messages.
 */
function mergeFromFloor(
  consumer: ArchivedConsumer,
  before: ArchivedConsumer | undefined,
  stream: ConsumersCase,
): [ArchivedConsumer, MergedConsumer] {
  const { state = fresh } = consumer;
  const pending = pendingOf(state).intersection(stream.newer.sequences);
  const floor = pending.first - 1;
  const atFloor = { ...fresh, delivered: { ...state.delivered, stream: floor }, ackFloor: state.ackFloor };
  const [merged, outcome] = mergeOne({ ...consumer, state: atFloor }, before, stream);
  const passed = stream.newer.sequences.above(floor).upTo(state.delivered.stream).difference(pending).count;
  const deliveries = state.delivered.consumer - state.ackFloor.consumer;
  const isCappedByCount = filtersOf(consumer.config).length > 0 && hasCompleteCount(consumer, stream);
  return [merged, { ...outcome, twice: outcome.twice + (isCappedByCount ? Math.min(passed, deliveries) : passed) }];
}

/** How many of the returning messages a consumer may have acknowledged since the backup, by its delivery count. */
function acknowledgedSince(gets: number, { config, state = fresh }: ArchivedConsumer, ackedInBackup: number): number {
  // A server restart resets the count of an in-memory consumer, and may keep its creation time.
  if (config.mem_storage === true) return gets;
  const deliveries = state.delivered.consumer - ackedInBackup;
  return deliveries < 0 ? gets : Math.min(gets, deliveries);
}

/**
 * The same bound by sequences. A backup without the pending messages puts a consumer at its floor. If a merge had made
 * those messages pending, the delivery count omits the acknowledged ones between them.
 */
function acknowledgedAboveFloor(
  wanted: SequenceRanges,
  { name, state = fresh }: ArchivedConsumer,
  { older, alignment }: ConsumersCase,
): number {
  const last = older.past ? undefined : older.description.lastDelivered?.get(name);
  const passed = last ? wanted.upTo(alignment.older.place(last.stream_seq)).count : 0;
  if (!last || passed === 0) return 0;
  return Math.min(wanted.count, passed + Math.max(0, state.delivered.consumer - last.consumer_seq));
}

/** Whether it has had no delivery since the backup, which showed none that was unacknowledged. */
function isIdle(
  name: string,
  { delivered }: ConsumerState,
  before: ArchivedConsumer | undefined,
  { older, alignment: { relation } }: ConsumersCase,
): boolean {
  if (older.past?.get(name)?.goesBack) return false;
  const then = before?.state ?? fresh;
  // After a rollback, the count may have gone back too, and have reached its old value again.
  const idleCount = relation === "continued" ? then.delivered.consumer : 0;
  return then.pending.length === 0 && delivered.consumer === idleCount;
}

const start = { consumer: 0, stream: 0 };
const fresh: ConsumerState = {
  delivered: start,
  ackFloor: start,
  pending: pendingAcks([]),
  redelivered: redelivered([]),
};

export const pendingOf = ({ pending }: ConsumerState): SequenceRanges =>
  SequenceRanges.from(Array.from(pending.stream, (sequence) => [sequence, sequence] as const));

/**
 * A `waiting` message without a timer is due at once. Delivery numbers ascend with the sequences, or an acknowledgement
 * would move the floor over a pending message.
 */
export function stateAt(
  { config, state = fresh }: ArchivedConsumer,
  position: number,
  waiting: SequenceRanges,
  timers: Timers = new Map(),
): ConsumerState {
  const pending = new PendingColumns(waiting.count);
  const acknowledged = waiting.count > 0 ? state.ackFloor.consumer : state.delivered.consumer;
  // This consumer does need the stream's first message, so its floor must not look unset: see `hasUnsetFloor`.
  const wouldLookUnset = waiting.first === 1 && (config.deliver_policy ?? "all") !== "all";
  const floor = wouldLookUnset ? Math.max(1, acknowledged) : acknowledged;
  let delivery = floor;
  const overdue = overdueTime(config);
  for (const [first, last] of waiting) {
    for (let sequence = first; sequence <= last; sequence++) {
      pending.add(sequence, ++delivery, timers.get(sequence)?.time ?? overdue);
    }
  }
  const floorSequence = waiting.count > 0 ? waiting.first - 1 : position;
  const counts = [...timers]
    .filter(([sequence, { redeliveries }]) => redeliveries > 0 && sequence > floorSequence && sequence <= position)
    .map(([sequence, { redeliveries }]): [number, number] => [sequence, redeliveries]);
  return {
    delivered: { consumer: Math.max(state.delivered.consumer, delivery), stream: position },
    ackFloor: { consumer: floor, stream: floorSequence },
    pending: pending.build(),
    redelivered: redelivered(counts),
  };
}
