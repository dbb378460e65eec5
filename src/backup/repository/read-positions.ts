import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { StoredConsumer } from "../../repository/snapshots/stream-record.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { readConsumerStates } from "./consumer-states.ts";
import { findConsumersAhead } from "./consumers-ahead.ts";
import { type ConsumerRequest, type ListedConsumers, readConsumers } from "./read-consumers.ts";
import { isSameJson } from "./same-json.ts";

/** Where the consumers of one stream were at one moment, with their exact pending state if that is available. */
export interface Positions extends ListedConsumers {
  /** The stream before its consumers were read. */
  readonly beforeConsumers: StreamInfo;
  /** The names of the consumers that are ahead of the stream. */
  readonly ahead: readonly string[];
  /** By the monotonic clock. */
  readonly readAt: number;
}

interface PositionContext extends Context, Pick<ConsumerRequest, "isSafety"> {
  readonly session: Session;
}

/** A run may reach a stream long after it has read its consumers. Older positions are checked against the server. */
const maxUncheckedMs = 10_000;

/** Throws what the API throws. */
export async function readPositions(
  context: PositionContext,
  info: StreamInfo,
  readStored: ConsumerRequest["readStored"],
): Promise<Positions> {
  const readAt = clockOf(context).monotonic();
  const listed = await readConsumers(context.session, consumerRequest(context, info, readStored));
  const ahead = await findConsumersAhead(context, context.session, info, listed.consumers);
  const hasPending = listed.consumers.some(({ num_ack_pending }) => num_ack_pending > 0);
  const hasMoved = hasPending && !isSameJson(await readStored(), listed.consumers);
  const consumers = await readConsumerStates(context, info, listed.consumers, hasMoved);
  return { ...listed, consumers, ahead, beforeConsumers: info, readAt };
}

/** False if the stream was created again or went back since, so that the positions refer to other messages. Pure. */
export const fitsStream = ({ beforeConsumers: before }: Positions, current: StreamInfo): boolean =>
  before.created === current.created && before.state.last_seq <= current.state.last_seq;

/**
 * Takes note of consumers that were deleted, created again or moved back since their positions were read. Otherwise a
 * record would undo such a change, although its time is later. Throws what the API throws.
 */
export async function validatePositions(
  context: PositionContext,
  info: StreamInfo,
  early: Positions,
): Promise<Positions> {
  const isRecent = clockOf(context).monotonic() - early.readAt <= maxUncheckedMs;
  if (isRecent || early.consumers.length === 0) return early;
  const late = await readConsumers(
    context.session,
    consumerRequest(context, info, async () => early.consumers),
  );
  const consumers = earliestPositions(early.consumers, late.consumers);
  // A consumer stays ahead only if its early position was kept.
  const ahead = early.ahead.filter((name) =>
    consumers.some((kept) => kept.name === name && early.consumers.includes(kept)),
  );
  return { ...early, consumers, ahead };
}

/** For each consumer that both lists have, the early position, unless the consumer has gone back since. Pure. */
export function earliestPositions(early: readonly StoredConsumer[], late: readonly StoredConsumer[]): StoredConsumer[] {
  const lateByName = new Map(late.map((consumer) => [consumer.name, consumer]));
  return early.flatMap((before) => {
    const after = lateByName.get(before.name);
    if (after === undefined) return [];
    const hasGoneBack =
      after.delivered.stream_seq < before.delivered.stream_seq ||
      after.ack_floor.stream_seq < before.ack_floor.stream_seq;
    return hasGoneBack ? after : before;
  });
}

const consumerRequest = (
  { isSafety }: PositionContext,
  { config, state }: StreamInfo,
  readStored: ConsumerRequest["readStored"],
): ConsumerRequest => ({ stream: config.name, consumerCount: state.consumer_count, readStored, isSafety });
