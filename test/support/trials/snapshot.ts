import type { NatsConnection } from "@nats-io/nats-core";
import { readStream } from "../read-stream.ts";

/** The content of a stream at one moment, read by the test itself. */
export interface Snapshot {
  /** Messages by sequence: the subject and hashes. */
  readonly messages: ReadonlyMap<number, string>;
  /** The number of unacknowledged messages of each consumer. */
  readonly open: ReadonlyMap<string, number>;
}

export const nothing: Snapshot = { messages: new Map(), open: new Map() };

/** Reads every message and every consumer, without changing either. */
export async function takeSnapshot(nc: NatsConnection, stream: string): Promise<Snapshot> {
  const { messages, consumers } = await readStream(nc, stream, { method: "message-get" });
  return {
    messages: new Map(
      [...messages].map(({ sequence, subject, headerHash, payloadHash }) => [
        sequence,
        `${subject} ${headerHash} ${payloadHash}`,
      ]),
    ),
    open: new Map(
      consumers.map(({ name, num_pending, num_ack_pending }) => [name, Number(num_pending) + Number(num_ack_pending)]),
    ),
  };
}
