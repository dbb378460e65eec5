import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import { filtersOf } from "../../jetstream/consumer-filters.ts";
import { limitOf } from "../../jetstream/limit-of.ts";

/** Why a consumer goes back, although that repeats messages. The names with an underscore are its settings. */
export type GoBackReason =
  | "keep-order"
  | "ack_policy"
  | "max_ack_pending"
  | "max_deliver"
  | "mem_storage"
  | "filter_subjects"
  | "too-many"
  | "restore"
  | "new-consumer"
  | "late-acks";

/** A consumer that lacks messages below its position. */
export interface RedeliveryCase {
  readonly config: ArchivedConsumer["config"];
  /** How many messages would be listed as pending. */
  readonly pending: number;
  /** All of them were pending already, so listing them changes nothing for the consumer's limits. */
  readonly wasPending?: boolean | undefined;
  readonly keepOrder: boolean;
  /** The restore cannot pass pending messages on. */
  readonly startsAtFloors: boolean;
  /** It was created after the plan, so nothing has applied its filter to the returning messages. */
  readonly isNew: boolean;
  /** A purge may have moved it over messages that stay. */
  readonly mayBePurged: boolean;
  /** A client may still acknowledge another message under the sequence of a pending one. */
  readonly mayGetLateAcks: boolean;
}

/** A cluster passes pending messages on in one entry of its meta group's log. */
export const maxPending = 20_000;
/** Source: nats-server `JsDefaultMaxAckPending`. */
const defaultMaxAckPending = 1_000;

/** Undefined if the server can deliver the missing messages as redeliveries, and will miss none. Pure. */
export function findRewindReason(one: RedeliveryCase): GoBackReason | undefined {
  const { config } = one;
  if (one.keepOrder) return "keep-order";
  if (!one.wasPending) {
    // With `all`, the acknowledgement of a newer message would count for the old ones.
    if (config.ack_policy !== "explicit") return "ack_policy";
    if (exceedsMaxAckPending(one)) return "max_ack_pending";
    // A pending message has used one attempt. It must still get a delivery and a retry.
    if (limitOf(config.max_deliver) <= 2) return "max_deliver";
  }
  if (config.mem_storage === true) return "mem_storage";
  // From 2.10 to 2.14, the purge of one of its subjects makes such a consumer skip the messages of the others.
  if (one.mayBePurged && filtersOf(config).length > 1) return "filter_subjects";
  if (one.pending > maxPending) return "too-many";
  if (one.startsAtFloors) return "restore";
  if (one.isNew) return "new-consumer";
  return one.mayGetLateAcks ? "late-acks" : undefined;
}

/**
 * A limit of 1 asks for order. Redeliveries ignore any other limit, so jobs would time out in a worker's buffer and use
 * up their attempts. A worker that pulls takes only its batch, which is enough unless somebody has lowered the limit.
 */
function exceedsMaxAckPending({ config, pending }: RedeliveryCase): boolean {
  const limit = limitOf(config.max_ack_pending);
  return limit === 1 || (pending > limit && (Boolean(config.deliver_subject) || limit < defaultMaxAckPending));
}
