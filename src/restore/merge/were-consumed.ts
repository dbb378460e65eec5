import type { ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import { filtersOf } from "../../source/merge/unacknowledged.ts";

/** A work queue or an interest stream at two moments. */
export interface Consumption {
  readonly config: StreamConfig;
  /** Messages of the first moment that are gone at the second. */
  readonly gone: SequenceRanges;
  /** How many messages came and went in between. */
  readonly unseen: number;
  readonly before: readonly Pick<ConsumerFacts, "name" | "state">[];
  readonly after: readonly ConsumerInfo[];
  /** `after` was read before the messages, as a backup does. It lacks the last deliveries. */
  readonly isEarly?: boolean | undefined;
}

/** The share of deliveries that a backup may miss, because it reads the consumers before the messages. */
const missedShare = 0.02;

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
  isEarly,
}: Consumption): boolean {
  if (retention === "limits") return false;
  const floors = new Map(before.map(({ name, state }) => [name, state?.ack_floor]));
  const deliveriesOf = ({ name, delivered }: ConsumerInfo): number =>
    Math.ceil((delivered.consumer_seq - (floors.get(name)?.consumer_seq ?? 0)) * (isEarly ? 1 + missedShare : 1));
  const deliveries = after.reduce((sum, one) => sum + Math.max(0, deliveriesOf(one)), 0);
  if (retention === "workqueue") return gone.count + unseen <= deliveries;
  // An interest stream drops what nobody wants, but a consumer without a filter wants everything.
  const hasHadAll = (one: ConsumerInfo): boolean => {
    const floor = floors.get(one.name);
    return !floor || filtersOf(one).length > 0 || gone.above(floor.stream_seq).count + unseen <= deliveriesOf(one);
  };
  return gone.count <= deliveries && after.every(hasHadAll);
}

/** How many messages came after a sequence, and are gone. Pure. */
export const unseenAfter = (sequence: number, live: SequenceRanges, lastSequence: number): number =>
  Math.max(0, lastSequence - sequence - live.above(sequence).count);
