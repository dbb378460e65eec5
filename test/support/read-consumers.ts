import type { NatsConnection } from "@nats-io/nats-core";
import { jsRequest } from "./js-request.ts";
import type { OpenConfig } from "./stream-info.ts";

export interface DeliveredPair {
  readonly consumer_seq: number;
  readonly stream_seq: number;
}

/** A consumer's configuration and position. */
export interface ConsumerFacts {
  readonly name: string;
  readonly created: string;
  readonly config: OpenConfig;
  readonly delivered: DeliveredPair;
  readonly ack_floor: DeliveredPair;
  readonly num_pending: number;
  readonly num_ack_pending: number;
  readonly num_redelivered: number;
  /** The remaining pause in nanoseconds, if the consumer is paused. */
  readonly pause_remaining?: number;
}

/**
 * Reads all consumers of a stream, sorted by name. Requests them one by one, so that a cluster omits none. Has no side
 * effect, since it does not reset an ephemeral consumer's time of inactivity.
 */
export async function readConsumers(nc: NatsConnection, stream: string): Promise<ConsumerFacts[]> {
  const names: string[] = [];
  for (;;) {
    const page = await jsRequest<{ readonly total: number; readonly consumers?: readonly string[] | null }>(
      nc,
      `CONSUMER.NAMES.${stream}`,
      { offset: names.length },
    );
    const consumers = page.consumers ?? [];
    names.push(...consumers);
    if (consumers.length === 0 || names.length >= page.total) break;
  }
  names.sort();
  return await Promise.all(names.map((name) => readConsumer(nc, stream, name)));
}

/** Reads the present state of a consumer. */
export async function readConsumer(nc: NatsConnection, stream: string, name: string): Promise<ConsumerFacts> {
  const info = await jsRequest<ConsumerFacts>(nc, `CONSUMER.INFO.${stream}.${name}`);
  return {
    name: info.name,
    created: info.created,
    config: info.config,
    delivered: pair(info.delivered),
    ack_floor: pair(info.ack_floor),
    num_pending: info.num_pending,
    num_ack_pending: info.num_ack_pending,
    num_redelivered: info.num_redelivered,
    ...(info.pause_remaining === undefined ? {} : { pause_remaining: info.pause_remaining }),
  };
}

/** Keeps only the two sequences. Servers also report the time of the last activity, which no backup has. */
function pair(value: DeliveredPair): DeliveredPair {
  return { consumer_seq: value.consumer_seq, stream_seq: value.stream_seq };
}
