import { isRelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { timings } from "../../jetstream/timings.ts";
import type { Clock } from "../../system/clock.ts";
import type { Context } from "../../system/context.ts";
import { pause, until } from "../../system/until.ts";
import { formatConsumerNames } from "../plan/consumer-names.ts";

/** How often to change the leader of a consumer. */
const attempts = 4;
/** A healthy leader has stored its deliveries after this time. */
const storingMs = 1_000;

/**
 * Changes the leader of consumers that do not deliver waiting messages; returns a sentence about those it did not help.
 * In a cluster the leader of a consumer may have started before it had the stream's messages. Then it delivers nothing
 * until a new message or a new leader comes. Seen after one restore in ten, on 2.14 and 2.15.
 */
export async function wakeConsumers(
  api: JetStreamApi,
  stream: string,
  signal?: AbortSignal,
  clock?: Clock,
): Promise<string[]> {
  // A cancellation only ends the wait: the stream is restored, and the sentence is still true.
  const context = { clock };
  const ask = (): Promise<readonly StuckConsumer[]> => stuckConsumers(context, api, stream);
  const isOver = (found: readonly StuckConsumer[]): boolean => found.length === 0 || signal?.aborted === true;
  let stuck = await ask();
  for (let attempt = 0; attempt < attempts && !isOver(stuck); attempt++) {
    for (const { name, led } of stuck) {
      if (led) await api.request(`CONSUMER.LEADER.STEPDOWN.${stream}.${name}`).catch(() => {});
    }
    await pause(context, timings.stepDown.everyMs);
    stuck = await until(context, timings.stepDown, ask, isOver);
  }
  if (stuck.length === 0) return [];
  return [
    `${formatConsumerNames(stuck)} may not deliver pending messages until a new message is published or the leader changes. To force a leader change: ` +
      shellCommand`nats consumer cluster step-down ${stream} CONSUMER`,
  ];
}

interface StuckConsumer {
  readonly name: string;
  /** It has a leader, which could step down. */
  readonly led: boolean;
}

/**
 * Consumers that report no pending messages although the stream has some for them, those whose leader stores nothing,
 * and those that do not answer yet.
 */
async function stuckConsumers(context: Context, api: JetStreamApi, stream: string): Promise<readonly StuckConsumer[]> {
  const info = await api.streamInfo(stream);
  const { cluster, state } = info;
  if ((cluster?.replicas ?? []).length === 0) return [];
  const { consumers, missing } = await api.consumers(stream);
  const stuck: StuckConsumer[] = missing.map((name) => ({ name, led: false }));
  for (const consumer of consumers) {
    const idle = consumer.num_pending === 0 && consumer.delivered.stream_seq < state.last_seq;
    const isStuck = idle ? await hasNext(api, info, consumer) : await storesNothing(context, api, stream, consumer);
    if (isStuck) stuck.push({ name: consumer.name, led: true });
  }
  return stuck;
}

/**
 * Whether a leader has more messages pending than it has stored deliveries, and stays so. A replica gets that way if a
 * controller creates the consumer just before the restore does. Seen on 2.14.
 */
async function storesNothing(
  context: Context,
  api: JetStreamApi,
  stream: string,
  first: ConsumerInfo,
): Promise<boolean> {
  if (!hasUnstored(first)) return false;
  await pause(context, storingMs);
  const later = await api.request<ConsumerInfo>(`CONSUMER.INFO.${stream}.${first.name}`);
  return hasUnstored(later) && later.delivered.consumer_seq === first.delivered.consumer_seq;
}

const hasUnstored = ({ num_ack_pending, delivered, ack_floor }: ConsumerInfo): boolean =>
  num_ack_pending > delivered.consumer_seq - ack_floor.consumer_seq;

async function hasNext(api: JetStreamApi, info: StreamInfo, { config, delivered }: ConsumerInfo): Promise<boolean> {
  const { filter_subject: one, filter_subjects: several } = config;
  const filters = Array.isArray(several) && several.length > 0 ? several : [one || ">"];
  for (const filter of filters) {
    try {
      const next = { seq: delivered.stream_seq + 1, next_by_subj: filter };
      // A message that was published just now proves nothing.
      const found = await findMessage(api, info, next);
      if (found && found.seq <= info.state.last_seq) return true;
    } catch (error) {
      if (!isRelightError(error, "SNAPSHOT_UNSUPPORTED")) throw error;
    }
  }
  return false;
}
