import type { ConsumerInfo } from "../../src/jetstream/api-types.ts";

/** So many minutes after a fixed moment; RFC 3339. */
export const sketchTime = (minutes: number): string => new Date(Date.UTC(2026, 0, 1) + minutes * 60_000).toISOString();

interface ConsumerSketch {
  readonly name?: string;
  /** In minutes. */
  readonly created?: number;
  readonly config?: Readonly<Record<string, unknown>>;
  /** It has acknowledged all up to this sequence, and has nothing in flight. */
  readonly position: number;
  readonly deliveries?: number;
  readonly waiting?: number;
}

/** A durable consumer as a server reports it. */
export function sketchConsumer(sketch: ConsumerSketch): ConsumerInfo {
  const { name = "ship", created = 0, config, position, deliveries = position, waiting = 0 } = sketch;
  const pair = { consumer_seq: deliveries, stream_seq: position };
  return {
    stream_name: "ORDERS",
    name,
    created: sketchTime(created),
    config: { durable_name: name, ack_policy: "explicit", deliver_policy: "all", ...config },
    delivered: pair,
    ack_floor: pair,
    num_ack_pending: 0,
    num_redelivered: 0,
    num_pending: waiting,
    num_waiting: 0,
  };
}
