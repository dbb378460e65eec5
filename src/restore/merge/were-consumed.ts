import type { ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import { subjectsOf } from "../../jetstream/consumer-filters.ts";

/** A work queue or an interest stream at two moments. */
export interface Consumption {
  readonly config: StreamConfig;
  /** Messages of the first moment that are gone at the second. */
  readonly gone: SequenceRanges;
  /** How many messages came and went in between. */
  readonly unseen: number;
  readonly before: readonly {
    readonly name: string;
    readonly state?: Pick<NonNullable<ConsumerFacts["state"]>, "delivered" | "pending"> | undefined | null;
  }[];
  readonly after: readonly ConsumerInfo[];
  /** By consumer with a filter: how many of the messages that are gone it had not got at the first moment. */
  readonly owed?: ReadonlyMap<string, number> | undefined;
  /** `after` was read before the messages, as a backup does. It lacks the last deliveries. */
  readonly isEarly?: boolean | undefined;
  /** A merge is in between. An acknowledgement from before it can remove a message without a delivery. */
  readonly spansMerge?: boolean | undefined;
}

/** The share of deliveries that a backup may miss, because it reads the consumers before the messages. */
const missedShare = 0.02;
/** The same across a merge. Too small a share would bring all consumed messages back when the command is repeated. */
const mergedShare = 0.2;

/**
 * Whether the consumers have had enough deliveries to explain the messages that are gone. A purge moves a consumer on
 * without a delivery. Pure.
 */
export function wereConsumed({
  config: { retention = "limits" },
  gone,
  unseen,
  before,
  after,
  owed,
  isEarly,
  spansMerge,
}: Consumption): boolean {
  if (retention === "limits") return false;
  const states = new Map(before.map(({ name, state }) => [name, state]));
  const factor = 1 + (spansMerge ? mergedShare : isEarly ? missedShare : 0);
  const deliveredSince = ({ name, delivered }: ConsumerInfo): number =>
    Math.ceil((delivered.consumer_seq - (states.get(name)?.delivered.consumer_seq ?? 0)) * factor);
  // An early reading shows messages as unacknowledged that are gone a moment later.
  const acknowledgedSince = (one: ConsumerInfo): number =>
    Math.max(0, deliveredSince(one) + (states.get(one.name)?.pending ?? 0) - (isEarly ? 0 : one.num_ack_pending));
  const acknowledged = after.reduce((sum, one) => sum + acknowledgedSince(one), 0);
  if (retention === "workqueue") return gone.count + unseen <= acknowledged;
  // An interest stream drops what nobody wants, but a consumer without a filter wants everything.
  const hasHadAll = (one: ConsumerInfo): boolean => {
    const state = states.get(one.name);
    if (!state) return true;
    if (!subjectsOf(one.config).includes(">")) return (owed?.get(one.name) ?? 0) <= deliveredSince(one);
    return gone.above(state.delivered.stream_seq).count + unseen <= deliveredSince(one);
  };
  return gone.count <= acknowledged && after.every(hasHadAll);
}

/** Fewer may have come between the readings of a backup. */
const fewMessages = 10;

/**
 * Whether a consumer has passed the end of a backup without getting most of the messages that were waiting for it then.
 * Only a purge or a limit does that, whatever has become of other consumers. Pure.
 */
export function hasPassedItsBacklog(
  before: { readonly consumers: readonly ConsumerInfo[]; readonly through: number },
  after: readonly ConsumerInfo[],
): boolean {
  const earlier = new Map(before.consumers.map((one) => [one.name, one]));
  return after.some((now) => {
    const old = earlier.get(now.name);
    if (old?.created !== now.created || String(subjectsOf(old.config)) !== String(subjectsOf(now.config))) return false;
    const deliveries = now.delivered.consumer_seq - old.delivered.consumer_seq;
    const hasMissed = deliveries >= 0 && old.num_pending - deliveries >= Math.max(fewMessages, deliveries);
    return hasMissed && now.delivered.stream_seq >= before.through;
  });
}

/** How many messages came after a sequence, and are gone. Pure. */
export const unseenAfter = (sequence: number, live: SequenceRanges, lastSequence: number): number =>
  Math.max(0, lastSequence - sequence - live.above(sequence).count);

/**
 * Whether a consumer of a queue was deleted, created again or reset. Its deliveries can then no longer be counted, so nothing
 * tells finished jobs from purged ones. `restoredAt`: the time of the queue's last restore, which creates them too. Pure.
 */
export function lostCountOfDeliveries(
  before: readonly Pick<ConsumerInfo, "name" | "created" | "ack_floor">[],
  after: readonly Pick<ConsumerInfo, "name" | "created" | "delivered">[],
  restoredAt: string | undefined,
): boolean {
  const live = new Map(after.map((one) => [one.name, one]));
  return before.some(({ name, created, ack_floor: floor }) => {
    const now = live.get(name);
    if (now === undefined || now.delivered.consumer_seq < floor.consumer_seq) return true;
    return Date.parse(now.created) > Math.max(Date.parse(created), Date.parse(restoredAt ?? created));
  });
}
