import { setTimeout as sleep } from "node:timers/promises";
import { createInbox, headers, type NatsConnection } from "@nats-io/nats-core";

export interface Expected {
  readonly stream: string;
  readonly subject: string;
  readonly consumer: string;
  /** The sequences that the first publish and the first delivery must have. */
  readonly published: number;
  readonly delivered: number;
}

/** Seconds from the start of a restore. */
export interface FirstUse {
  readonly publish: number;
  readonly delivery: number;
  readonly end: number;
}

const everyMs = 10;
/** How long the stream may stay unusable after the restore has ended. */
const graceMs = 60_000;

/**
 * Runs `restore` while a publisher and a worker try the stream. Neither waits for an answer before its next attempt, so
 * no timeout of a client is in the times. Throws if the stream or the consumer goes on at another sequence.
 */
export async function timeFirstUse(
  nc: NatsConnection,
  expected: Expected,
  restore: () => Promise<unknown>,
): Promise<FirstUse> {
  const began = performance.now();
  const seconds = (): number => (performance.now() - began) / 1000;
  const first: Partial<Record<"published" | "delivered", { readonly at: number; readonly sequence: number }>> = {};
  const acks = nc.subscribe(createInbox(), {
    callback: (error, message) => {
      const { seq = 0 } = error || message.data.length === 0 ? {} : message.json<{ readonly seq?: number }>();
      if (seq > 0) first.published ??= { at: seconds(), sequence: seq };
    },
  });
  const deliveries = nc.subscribe(createInbox(), {
    callback: (error, message) => {
      // A status has no reply subject. That of a message is $JS.ACK.<stream>.<consumer>.<count>.<sequence>...
      if (!error && message.reply) first.delivered ??= { at: seconds(), sequence: Number(message.reply.split(".")[5]) };
    },
  });
  const id = headers();
  id.set("Nats-Msg-Id", "first");
  const next = `$JS.API.CONSUMER.MSG.NEXT.${expected.stream}.${expected.consumer}`;
  const pull = JSON.stringify({ batch: 1, no_wait: true });
  const attempts = setInterval(() => {
    if (!first.published) nc.publish(expected.subject, "first", { reply: acks.getSubject(), headers: id });
    if (!first.delivered) nc.publish(next, pull, { reply: deliveries.getSubject() });
  }, everyMs);
  try {
    await restore();
    const end = seconds();
    for (let waited = 0; !(first.published && first.delivered) && waited < graceMs; waited += everyMs)
      await sleep(everyMs);
    const timeOf = (what: "published" | "delivered"): number => {
      const { at, sequence } = first[what] ?? {};
      if (at !== undefined && sequence === expected[what]) return at;
      throw new Error(`the first ${what} sequence is ${sequence ?? "missing"}, and not ${expected[what]}`);
    };
    return { publish: timeOf("published"), delivery: timeOf("delivered"), end };
  } finally {
    clearInterval(attempts);
    acks.unsubscribe();
    deliveries.unsubscribe();
  }
}
