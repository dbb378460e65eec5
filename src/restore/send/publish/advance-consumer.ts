import { createInbox, type Msg } from "@nats-io/nats-core";
import { RelightError } from "../../../errors.ts";
import { gotNoAnswer } from "../../../jetstream/api-error.ts";
import type { ConsumerInfo } from "../../../jetstream/api-types.ts";
import { parseDelivery } from "../../../jetstream/capture/raw-message.ts";
import { IdleTimer } from "../../../jetstream/idle-timer.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { maxPayloadOf } from "../../../jetstream/link-limit.ts";
import { timings } from "../../../jetstream/timings.ts";
import { type Context, throwIfCancelled } from "../../../system/context.ts";
import { retry, until } from "../../../system/until.ts";

const maxBatch = 1_000;
const batchBytes = 8 * 1024 * 1024;
const silenceMs = 5_000;

export interface Advance {
  /** The consumer, which must be closed to its application. */
  readonly info: ConsumerInfo;
  /** No later message is acknowledged. */
  readonly floor: number;
  /** How many of its pending messages come after `floor`. Must be 0 for a push consumer, which cannot be stopped. */
  readonly backlog: number;
}

/**
 * Moves a consumer to `floor` by receiving and acknowledging the messages up to there, and returns its new state. Throws
 * RESTORE_FAILED if the server does not confirm the position, CANCELLED, and the errors of the API.
 */
export async function advanceConsumer(context: Context, api: JetStreamApi, advance: Advance): Promise<ConsumerInfo> {
  const { floor, backlog } = advance;
  let { info } = advance;
  const isSettled = ({ num_ack_pending, push_bound }: ConsumerInfo): boolean => num_ack_pending === 0 && !push_bound;
  const polling = { ...timings.assignment, everyMs: 2, longestPauseMs: 100 };
  while (info.num_pending > backlog) {
    throwIfCancelled(context);
    const before = info;
    // In a cluster, the first pulls may find no responder.
    const receive = (): Promise<number> => acknowledgeBatch(context, api, before, floor, before.num_pending - backlog);
    const lastSequence = await until(context, polling, receive);
    const hasApplied = (current: ConsumerInfo): boolean =>
      isSettled(current) && current.delivered.stream_seq >= lastSequence;
    if (lastSequence === 0 || lastSequence > floor) throw notAdvanced(before, floor);
    info = await until(context, polling, () => readConsumer(context, api, before), hasApplied);
    if (!hasApplied(info)) throw notAdvanced(info, floor);
  }
  if (info.num_pending < backlog) throw notAdvanced(info, floor);
  return info;
}

/** In a cluster, nobody responds until the consumer has a leader. */
export function readConsumer(
  context: Context,
  api: JetStreamApi,
  { stream_name, name }: Pick<ConsumerInfo, "stream_name" | "name">,
): Promise<ConsumerInfo> {
  const read = (): Promise<ConsumerInfo> => api.request(`CONSUMER.INFO.${stream_name}.${name}`);
  return retry(context, timings.election, read, gotNoAnswer);
}

/** Receives up to `count` messages. Returns the highest sequence among them, or 0. */
async function acknowledgeBatch(
  { clock }: Context,
  api: JetStreamApi,
  { stream_name, name, config }: ConsumerInfo,
  floor: number,
  count: number,
): Promise<number> {
  const { connection } = api;
  const isPush = Boolean(config.deliver_subject);
  const inbox = isPush ? String(config.deliver_subject) : createInbox(api.inboxPrefix);
  const batch = isPush
    ? count
    : Math.min(count, maxBatch, positive(config.max_batch), positive(config.max_ack_pending));
  const { promise: ended, resolve: end } = Promise.withResolvers<void>();
  using silence = new IdleTimer(silenceMs, (tooLong) => void (tooLong && end()), { clock });
  let expected = batch;
  let received = 0;
  let lastSequence = 0;
  const receive = (message: Msg): void => {
    const delivery = parseDelivery(message.reply ?? "");
    if (!delivery) {
      // 100 is a heartbeat or a flow control request. Any other status ends a pull, but a replicated consumer may send
      // it before the messages.
      if (message.headers?.code === 100) message.respond();
      else expected = batch - Number(message.headers?.get("Nats-Pending-Messages") || batch);
      if (received >= expected) end();
      return;
    }
    silence.heard();
    if (delivery.streamSequence <= floor && config.ack_policy !== "none") message.respond();
    lastSequence = Math.max(lastSequence, delivery.streamSequence);
    if (++received === expected) end();
  };
  const subscription = connection.subscribe(inbox, {
    ...(isPush && config.deliver_group ? { queue: String(config.deliver_group) } : {}),
    callback: (error, message) => (error ? end() : receive(message)),
  });
  try {
    const pull = { batch, no_wait: true, max_bytes: batchBytes + maxPayloadOf(api) };
    const subject = `${api.prefix}.CONSUMER.MSG.NEXT.${stream_name}.${name}`;
    if (!isPush) connection.publish(subject, JSON.stringify(pull), { reply: inbox });
    await ended;
    return lastSequence;
  } finally {
    subscription.unsubscribe();
  }
}

const positive = (limit: unknown): number => (Number(limit) > 0 ? Number(limit) : Number.POSITIVE_INFINITY);

export const notAdvanced = ({ stream_name: stream, name }: ConsumerInfo, floor: number): RelightError =>
  new RelightError("RESTORE_FAILED", `failed to move consumer "${name}" to sequence ${floor + 1}`, {
    context: { stream },
  });
