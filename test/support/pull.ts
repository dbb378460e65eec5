import assert from "node:assert/strict";
import type { Msg, NatsConnection } from "@nats-io/nats-core";
import { createInbox } from "@nats-io/nats-core";
import { eventually } from "./eventually.ts";
import { answerMsOn } from "./js-request.ts";

/** A delivered message that is not acknowledged yet. */
export interface Delivery {
  readonly sequence: number;
  readonly subject: string;
  readonly payload: Uint8Array;
  /** The number of deliveries, including this one. */
  readonly tries: number;
  readonly reply: string;
}

/**
 * Fetches exactly `count` messages from a pull consumer without acknowledging them. They stay pending until `answer`.
 *
 * Repeats the request if fewer arrive. In a cluster, a new consumer may not be known yet, and a rejected message takes
 * a moment to be delivered again.
 */
export async function fetchMessages(
  nc: NatsConnection,
  stream: string,
  consumer: string,
  count: number,
): Promise<Delivery[]> {
  const deliveries: Delivery[] = [];
  return await eventually(async () => {
    deliveries.push(...(await fetchAvailable(nc, stream, consumer, count - deliveries.length)));
    assert.equal(deliveries.length, count, `messages that ${consumer} on ${stream} gives`);
    return deliveries;
  });
}

/**
 * Fetches up to `count` messages that the consumer has now, without acknowledging them. `expiresMs` ends a request that
 * the server would leave unanswered.
 */
export async function fetchAvailable(
  nc: NatsConnection,
  stream: string,
  consumer: string,
  count: number,
  expiresMs = 0,
): Promise<Delivery[]> {
  const inbox = createInbox();
  const deliveries: Delivery[] = [];
  const done = Promise.withResolvers<void>();
  const timer = setTimeout(() => done.reject(new Error(`${consumer} on ${stream} sends nothing`)), answerMsOn(nc));
  const subscription = nc.subscribe(inbox, {
    callback: (error, message) => {
      if (error) return done.reject(error);
      if (message.headers?.hasError && message.data.length === 0 && !message.reply?.startsWith("$JS.ACK.")) {
        return done.resolve();
      }
      deliveries.push(delivery(message));
      if (deliveries.length === count) done.resolve();
    },
  });
  try {
    const request = JSON.stringify({ batch: count, no_wait: true, ...(expiresMs > 0 && { expires: expiresMs * 1e6 }) });
    nc.publish(`$JS.API.CONSUMER.MSG.NEXT.${stream}.${consumer}`, request, { reply: inbox });
    await done.promise;
  } finally {
    clearTimeout(timer);
    subscription.unsubscribe();
  }
  return deliveries;
}

/** Reads the metadata in a delivered message's acknowledgement subject. */
export function delivery(message: Msg): Delivery {
  const reply = message.reply ?? "";
  const token = reply.split(".");
  // $JS.ACK.<stream>.<consumer>.<tries>.<stream seq>.… Newer servers put <domain>.<account> before the stream.
  const at = token.length === 9 ? 4 : 6;
  return {
    sequence: Number(token[at + 1]),
    subject: message.subject,
    payload: message.data.slice(),
    tries: Number(token[at]),
    reply,
  };
}

/**
 * Answers deliveries and waits for the server's confirmation: "+ACK", "-NAK" (deliver again), "+TERM" (never again),
 * "+WPI" (still working).
 */
export async function answer(
  nc: NatsConnection,
  deliveries: readonly Delivery[],
  word: "+ACK" | "-NAK" | "+TERM" | "+WPI" = "+ACK",
): Promise<void> {
  for (const one of deliveries) await nc.request(one.reply, word, { timeout: answerMsOn(nc) });
}
