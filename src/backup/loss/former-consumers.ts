import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { SubjectPattern } from "../../formats/subjects/subject-pattern.ts";
import type { ConsumerInfo, StreamConfig, StreamState } from "../../jetstream/api-types.ts";
import { filtersOf, subjectsOf } from "../../jetstream/consumer-filters.ts";
import { withoutHold } from "../../jetstream/held-consumer.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import { hasConsumerExpired } from "../../repository/losses/consumer-accident.ts";
import { isRemembered } from "../../repository/losses/open-findings.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { hasSkipped, renumberPositions } from "../../repository/snapshots/skipped-positions.ts";
import type { ConsumerStart, FormerConsumer, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { dayMs } from "../../time/duration.ts";
import {
  type ConsumerProgress,
  canLosePosition,
  classifyPositionLoss,
  deliveryTraits,
  isSameConsumer,
  minMessagesBetween,
} from "./consumer-state-loss.ts";
import { progressAboveFloor } from "./progress-above-floor.ts";

/** Changes of one consumer within this time are one accident, such as a bad deploy and its rollback. */
const togetherMs = dayMs;
/** Some applications make a durable consumer for each of their instances. */
const maxRemembered = 100;

/** The last backup of a stream. */
export interface ConsumersBefore {
  readonly record: Pick<StreamRecord, "consumers" | "former" | "narrowed" | "state"> &
    Partial<Pick<StreamRecord, "live">>;
  /** When a run last saw the stream like that; RFC 3339. */
  readonly takenAt: string;
  /** The restores of the stream since then, oldest first. */
  readonly restores: readonly Pick<
    RestoreRecord,
    "at" | "action" | "returned" | "renumbered" | "movedConsumers" | "skipping"
  >[];
}

/** The stream as it is now. */
export interface ConsumersNow {
  readonly config: StreamConfig;
  readonly consumers: readonly ConsumerInfo[];
  /** The names of those that are ahead of the stream. */
  readonly ahead: readonly string[];
  /** Undefined if they were not listed. */
  readonly sequences?: SequenceRanges | undefined;
  /** Gives a lower bound for the number of messages in a range if `sequences` is undefined. */
  readonly state?: StreamState | undefined;
  /** The sequences of the last backup still mean the same messages. */
  readonly isContinued: boolean;
  /** RFC 3339. */
  readonly at: string;
}

type Positions = Pick<ConsumerInfo, "delivered" | "ack_floor" | "num_ack_pending">;

/** The consumer has acknowledged all its messages up to this sequence. Pure. */
export const positionOf = ({ delivered, ack_floor, num_ack_pending }: Positions): number =>
  (num_ack_pending > 0 ? ack_floor : delivered).stream_seq;

/** Pure. */
export function progressOf(
  consumer: Positions & Pick<ConsumerInfo, "config" | "created">,
  stream: StreamConfig,
): ConsumerProgress {
  return {
    created: consumer.created,
    position: positionOf(consumer),
    delivered: consumer.delivered.stream_seq,
    deliveries: consumer.delivered.consumer_seq,
    ackedDeliveries: consumer.ack_floor.consumer_seq,
    ...deliveryTraits(consumer.config, stream),
  };
}

/** The server's own consumers for mirrors and sources are placed by their copies. Pure. */
export const isOfApplication = ({ config }: Pick<ConsumerInfo, "config">): boolean =>
  Boolean(config.durable_name) && !config.sourcing;

/**
 * Whether a consumer skips the next messages of its stream. Read `lastSequence` after the consumer, or a busy stream
 * seems to be behind. Pure.
 */
export function isAhead(consumer: ConsumerInfo, lastSequence: number): boolean {
  const { config, delivered } = consumer;
  const waitsForItsStart = delivered.stream_seq === Number(config.opt_start_seq ?? 0) - 1;
  return isOfApplication(consumer) && delivered.stream_seq > lastSequence && !waitsForItsStart;
}

/** The positions that consumers have lost, and that an undo can still give back. Oldest first. Pure. */
export function formerConsumers(before: ConsumersBefore | undefined, now: ConsumersNow): readonly FormerConsumer[] {
  // The server makes and deletes these with the sessions, and one that came back alone would never be read.
  if (isMqttStream(now.config.name)) return [];
  const live = new Map(now.consumers.filter(isOfApplication).map((one) => [one.name, one]));
  const valid = before ? stillValid(before, now) : [];
  // A consumer that a restore has set back before the skipped messages gets them anyway.
  const carried = (before ? skipsAfterRestores(before) : []).filter(
    (one) => (live.get(one.name)?.delivered.stream_seq ?? 0) > one.position && !valid.some(isSameEntry(one)),
  );
  const remembered = [...carried, ...valid].map((one) => withSuccessor(one, live.get(one.name)));
  const lost = (before?.record.consumers ?? []).filter(isOfApplication).flatMap((old) => {
    const successor = live.get(old.name);
    const cause = before && causeOf(old, successor, before, now);
    if (!before || !cause) return [];
    if (cause === "ahead" && successor) {
      // Nothing shows where the server restarted it, so no message that it has passed counts as delivered.
      const next = { created: successor.created, start: { sequence: successor.delivered.stream_seq + 1 } };
      return { ...sighting(old, before), cause, foundAt: now.at, next, isStateLost: true as const };
    }
    const messages = old.num_pending + old.num_ack_pending;
    const isDropped = now.config.retention === "interest" && cause !== "went-back" && messages > 0;
    const backlog = isDropped ? { messages, last: before.record.state.last_seq } : undefined;
    return withSuccessor({ ...sighting(old, before), cause, foundAt: now.at, backlog }, successor);
  });
  const isKnown = ({ name, delivered }: ConsumerInfo): boolean =>
    remembered.some((one) => one.name === name && one.next?.start.sequence === delivered.stream_seq + 1);
  const ahead = [...live.values()].filter((one) => now.ahead.includes(one.name) && !isKnown(one));
  const all = [...remembered, ...lost, ...ahead.map((one) => beforeSkipping(one, before, now.at))];
  const newest = new Map(all.map(({ name, foundAt }) => [name, Date.parse(foundAt)]));
  const open = all
    .filter(
      (one) =>
        one.cause === "ahead" || one.skipped || Date.parse(one.foundAt) > (newest.get(one.name) ?? 0) - togetherMs,
    )
    .filter((one) => stillMatters(one, live.get(one.name), now.config));
  const dropped = new Set(
    [...open.filter(hasConsumerExpired), ...open.filter((one) => !hasConsumerExpired(one))].slice(0, -maxRemembered),
  );
  return open.filter((one) => !dropped.has(one));
}

/** The position of a consumer in a backup, or its earlier position if the consumer was ahead of the stream. Pure. */
export function sighting(
  consumer: ConsumerInfo,
  { record, takenAt }: Pick<ConsumersBefore, "record" | "takenAt">,
): Omit<FormerConsumer, "cause" | "foundAt"> {
  const { name, config, created } = consumer;
  const { first_seq, last_ts } = record.state;
  const firstSequence = first_seq > 1 ? first_seq : undefined;
  const gaps = findGaps(record.live, positionOf(consumer));
  const own = { position: positionOf(consumer), backup: takenAt, lastTime: last_ts, firstSequence, gaps };
  const beforeAhead = record.former?.find((one) => one.name === name && one.cause === "ahead");
  const { position, backup, lastTime, firstSequence: first, gaps: lacking } = beforeAhead ?? own;
  const aboveFloor = beforeAhead ? beforeAhead.aboveFloor : progressAboveFloor(consumer);
  const optional = {
    ...(first && { firstSequence: first }),
    ...(lacking && { gaps: lacking }),
    ...(aboveFloor && { aboveFloor }),
  };
  return { name, config: withoutHold(config), created, position, backup, lastTime, ...optional };
}

/** A stream that overwrites its messages has a gap for most of them. */
const maxGaps = 100;

/** The sequences up to a consumer's position that a backup lacks after its first message. Pure. */
export const gapsUpTo = (live: SequenceRanges | undefined, position: number): SequenceRanges =>
  live?.count && position > live.first
    ? SequenceRanges.from([[live.first, position]]).difference(live)
    : new SequenceRanges();

function findGaps(live: SequenceRanges | undefined, position: number): FormerConsumer["gaps"] {
  const gaps = gapsUpTo(live, position);
  return gaps.count > 0 && gaps.runs <= maxGaps ? [...gaps] : undefined;
}

/** The furthest position that an undo can give back. */
const furthestPosition = ({ position, aboveFloor }: Pick<FormerConsumer, "position" | "aboveFloor">): number =>
  Math.max(position, aboveFloor?.exact?.upTo ?? 0);

/** A consumer that is or was ahead, with the position that it had in the last backup, or else the stream's start. Pure. */
export function beforeSkipping(
  consumer: ConsumerInfo,
  before: Pick<ConsumersBefore, "record" | "takenAt"> | undefined,
  foundAt: string,
): FormerConsumer {
  const { name, config, created, delivered } = consumer;
  const old = before?.record.consumers.find((one) => one.name === name);
  const isUsable = before && old && !wasAhead(old, before, consumer);
  const known = isUsable ? sighting(old, before) : { name, config: withoutHold(config), created, position: 0 };
  const next = { created, start: { sequence: delivered.stream_seq + 1 } };
  return { ...known, cause: "ahead", foundAt, next };
}

/** Earlier releases have stored a consumer that was ahead without a remark. It has not moved since. */
const wasAhead = (old: ConsumerInfo, { record }: Pick<ConsumersBefore, "record">, now: ConsumerInfo): boolean =>
  isAhead(old, record.state.last_seq) && old.delivered.consumer_seq === now.delivered.consumer_seq;

export const keepsSequences = (
  { restores }: ConsumersBefore,
  { isContinued }: Pick<ConsumersNow, "isContinued">,
): boolean =>
  isContinued && restores.every(({ action, renumbered }) => action !== "create" && action !== "replace" && !renumbered);

/** What a backup has found, without what restores and time have ended since. Pure. */
export function stillValid(
  before: ConsumersBefore,
  now: Pick<ConsumersNow, "isContinued" | "at">,
): readonly FormerConsumer[] {
  const { record, restores } = before;
  const moved = new Set(restores.flatMap(({ movedConsumers = [] }) => movedConsumers));
  const hasReturned = restores.some(({ returned }) => returned > 0);
  return (record.former ?? []).filter(({ name, cause, foundAt, backlog, next }) => {
    if (moved.has(name) || (backlog && next && hasReturned)) return false;
    // Skipped messages are a loss, which only an undo or a release ends.
    if (cause === "ahead") return restores.length === 0 || keepsSequences(before, now);
    return keepsSequences(before, now) && isRemembered(foundAt, now.at);
  });
}

const isSameEntry =
  ({ name, foundAt }: FormerConsumer) =>
  (other: FormerConsumer): boolean =>
    other.name === name && other.foundAt === foundAt;

/** The skips that the restores since the last backup have brought back or renumbered. */
function skipsAfterRestores({ record, restores }: ConsumersBefore): readonly FormerConsumer[] {
  if (!restores.some(({ skipping, renumbered }) => skipping ?? renumbered)) return [];
  let skips: readonly FormerConsumer[] = record.former?.filter(hasSkipped) ?? [];
  for (const { action, renumbered, skipping = [], movedConsumers = [] } of restores) {
    const { first = 0, by = 0 } = renumbered ?? {};
    const kept =
      action === "create" || action === "replace" ? [] : skips.filter((one) => !skipping.some(isSameEntry(one)));
    const moved = renumberPositions(kept, (sequence) => (sequence < first ? sequence : sequence + by));
    skips = [...skipping, ...moved].filter(({ name }) => !movedConsumers.includes(name));
  }
  return skips;
}

function causeOf(
  old: ConsumerInfo,
  successor: ConsumerInfo | undefined,
  before: ConsumersBefore,
  now: ConsumersNow,
): FormerConsumer["cause"] | undefined {
  if (!keepsSequences(before, now) || now.ahead.includes(old.name)) return undefined;
  if (!successor) return "deleted";
  // A restore that has placed the consumer explains its position.
  const placed = before.restores.findLast(
    ({ action, returned, movedConsumers = [] }) =>
      movedConsumers.includes(old.name) || (action === "merge" && returned > 0),
  );
  if (placed && Date.parse(successor.created) <= Date.parse(placed.at)) return undefined;
  // A consumer that was created ahead of its start sequence counts the messages before it as pending too.
  const backlog = Math.min(old.num_pending, before.record.state.last_seq - old.delivered.stream_seq);
  if (isConsumerRecreated({ ...old, num_pending: backlog }, successor, now.sequences)) return "created-anew";
  if (placed) return undefined;
  // A swap for another consumer may have restarted this one at its floor.
  const wasSwapped = before.restores.some(({ action }) => action === "merge");
  const aboveFloor = wasSwapped ? undefined : progressAboveFloor(old);
  const hasGoneBack = successor.delivered.stream_seq < furthestPosition({ position: positionOf(old), aboveFloor });
  if (hasGoneBack) return "went-back";
  return hasSkippedWithLostState(old, successor, now) ? "ahead" : undefined;
}

function hasSkippedWithLostState(old: ConsumerInfo, live: ConsumerInfo, now: ConsumersNow): boolean {
  if (!canLosePosition(old.config, now.config) || !isSameConsumer(old, live)) return false;
  const passedMessages = countMessages(now, old.delivered.stream_seq, live.delivered.stream_seq);
  return classifyPositionLoss(progressOf(old, now.config), progressOf(live, now.config), passedMessages) === "skipped";
}

function countMessages({ sequences, state }: ConsumersNow, after: number, last: number): number {
  if (sequences) return sequences.above(after).upTo(last).count;
  if (!state) return 0;
  return minMessagesBetween(
    { firstSeq: state.first_seq, lastSeq: state.last_seq, messages: state.messages },
    after,
    last,
  );
}

/** Up to 2.12, an update and a restart change the time of creation too. So the counts have to show it as well. Pure. */
export function isConsumerRecreated(old: ConsumerInfo, now: ConsumerInfo, sequences?: SequenceRanges): boolean {
  if (Date.parse(now.created) <= Date.parse(old.created)) return false;
  const deliveries = now.delivered.consumer_seq - old.ack_floor.consumer_seq;
  const passed = sequences?.above(old.delivered.stream_seq).upTo(now.delivered.stream_seq).count ?? 0;
  const isFiltered = filtersOf(now.config).length + filtersOf(old.config).length > 0;
  // An update that narrows the filter shrinks the backlog too.
  const isNarrowed = !coversFilters(subjectsOf(now.config), subjectsOf(old.config));
  const hasSkipped = isFiltered || !sequences ? deliveries + now.num_pending < old.num_pending : deliveries < passed;
  return deliveries < 0 || (hasSkipped && !isNarrowed && !startsAtFirst(now)) || startText(now) !== startText(old);
}

/** A new consumer with this policy would have begun at the first message. So one that has skipped messages is the old one. */
const startsAtFirst = ({ config }: ConsumerInfo): boolean => (config.deliver_policy ?? "all") === "all";

/** Whether each of `others` lies within one of `filters`. Pure. */
export const coversFilters = (filters: readonly string[], others: readonly string[]): boolean =>
  others.every((other) => filters.some((filter) => new SubjectPattern(filter).covers(other)));

/** No update can change these. */
const startText = ({ config }: ConsumerInfo): string =>
  `${config.deliver_policy ?? "all"} ${config.opt_start_seq ?? ""} ${config.opt_start_time ?? ""}`;

function withSuccessor(former: FormerConsumer, successor: ConsumerInfo | undefined): FormerConsumer {
  if (former.next || !successor) return former;
  const { cause, foundAt, position } = former;
  if (cause === "went-back") return { ...former, next: { created: foundAt, start: { sequence: 1 } } };
  const start = successor.delivered.stream_seq <= position ? { sequence: 1 } : startOf(successor);
  return { ...former, cause: "created-anew", next: { created: successor.created, start } };
}

function startOf({ config, created, delivered }: ConsumerInfo): ConsumerStart {
  switch (config.deliver_policy ?? "all") {
    case "all":
      return { sequence: 1 };
    case "by_start_sequence":
      return { sequence: Number(config.opt_start_seq) };
    case "by_start_time":
      return { time: String(config.opt_start_time) };
    case "last_per_subject":
      return { time: created, isEarly: true };
    default:
      return delivered.consumer_seq === 0 ? { sequence: delivered.stream_seq + 1 } : { time: created, isEarly: true };
  }
}

/** A successor that has skipped nothing needs no undo once it has caught up. A work queue has only unfinished jobs. */
function stillMatters(former: FormerConsumer, live: ConsumerInfo | undefined, { retention }: StreamConfig): boolean {
  const { cause, position, next, backlog } = former;
  // A person who deletes a consumer that was ahead has chosen another position.
  if (cause === "ahead") return live !== undefined && live.delivered.stream_seq + 1 >= (next?.start.sequence ?? 0);
  if (!live || !next || backlog || cause === "skipped") return true;
  const hasSkipped = (next.start.sequence ?? Number.POSITIVE_INFINITY) > position + 1;
  return retention !== "workqueue" && (hasSkipped || live.delivered.stream_seq < furthestPosition(former));
}
