import { createInbox, headers, type NatsConnection } from "@nats-io/nats-core";
import { isRelightError, RelightError } from "../../errors.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { type Patience, retry, until } from "../../system/until.ts";

/** A stream of the drill, and what happens to it. */
export interface DrillStream {
  readonly name: string;
  readonly replicas: 1 | 3 | 5;
  readonly subjects: readonly string[];
  readonly messages: number;
  /** Sequences that are deleted after publishing, to create gaps. */
  readonly deleted: readonly number[];
  readonly consumers: readonly DrillConsumer[];
}

export interface DrillConsumer {
  readonly name: string;
  readonly delivered: number;
  /** How many of the delivered messages are acknowledged, from the first on. The others stay unacknowledged. */
  readonly acknowledged: number;
}

const orders: DrillStream = {
  name: "ORDERS",
  replicas: 3,
  subjects: ["orders.new", "orders.paid", "orders.shipped"],
  messages: 5_000,
  deleted: [10, 11, 500],
  consumers: [
    { name: "billing", delivered: 200, acknowledged: 150 },
    { name: "shipping", delivered: 1_000, acknowledged: 1_000 },
  ],
};
const carts: DrillStream = {
  name: "CARTS",
  replicas: 3,
  subjects: ["carts.opened", "carts.left"],
  messages: 1_000,
  deleted: [],
  consumers: [{ name: "reminders", delivered: 20, acknowledged: 0 }],
};
const audit: DrillStream = {
  name: "AUDIT",
  replicas: 1,
  subjects: ["audit.login", "audit.change"],
  messages: 2_000,
  deleted: [77],
  consumers: [{ name: "auditor", delivered: 100, acknowledged: 60 }],
};
const payments: DrillStream = {
  name: "PAYMENTS",
  replicas: 5,
  subjects: ["payments.booked"],
  messages: 1_000,
  deleted: [],
  consumers: [{ name: "ledger", delivered: 50, acknowledged: 40 }],
};

/** Five replicas need five nodes. */
export function drillStreams(nodes: number): readonly DrillStream[] {
  return nodes >= 5 ? [orders, carts, audit, payments] : [orders, carts, audit];
}

/** Creates a stream with its messages, gaps and consumers. Resolves when the server has acknowledged all of it. */
export async function loadStream(context: Context, api: JetStreamApi, stream: DrillStream): Promise<void> {
  const { name, replicas, deleted } = stream;
  const subjects = [`${name.toLowerCase()}.>`];
  const config: StreamConfig = { name, subjects, storage: "file", num_replicas: replicas, allow_direct: true };
  await retryWhileNew(context, () => api.createStream(config));
  await publish(context, api.connection, stream, { from: 1, count: stream.messages });
  for (const seq of deleted) await api.request(`STREAM.MSG.DELETE.${name}`, { seq });
  for (const consumer of stream.consumers) await loadConsumer(context, api, name, consumer);
}

/** Publishes messages and waits for all acknowledgements. Returns the sequences. */
export async function publish(
  context: Context,
  nc: NatsConnection,
  stream: Pick<DrillStream, "subjects">,
  { from, count }: { readonly from: number; readonly count: number },
): Promise<readonly number[]> {
  const { subjects } = stream;
  const sequences: number[] = [];
  const concurrency = 250;
  for (let begin = 0; begin < count; begin += concurrency) {
    const batch = Array.from({ length: Math.min(concurrency, count - begin) }, async (_, index) => {
      const number = from + begin + index;
      const subject = subjects[number % subjects.length] ?? "";
      // The server drops duplicates by this id if a message is sent again.
      const id = headers();
      id.set("Nats-Msg-Id", `${subject}-${number}`);
      const body = JSON.stringify({
        number,
        subject,
        at: new Date(clockOf(context).now()).toISOString(),
        note: "a drill of relight ".repeat(12),
      });
      return await retryWhileNew(context, async () => {
        const answer = (await nc.request(subject, body, { timeout: 5_000, headers: id })).json<PublishAnswer>();
        if (answer.seq === undefined)
          throw new RelightError("API_ERROR", answer.error?.description ?? "the message was not stored");
        return answer.seq;
      });
    });
    sequences.push(...(await Promise.all(batch)));
  }
  return sequences;
}

interface PublishAnswer {
  readonly seq?: number;
  readonly error?: { readonly description?: string };
}

async function loadConsumer(
  context: Context,
  api: JetStreamApi,
  stream: string,
  consumer: DrillConsumer,
): Promise<void> {
  const { name, delivered, acknowledged } = consumer;
  const config = {
    durable_name: name,
    name,
    ack_policy: "explicit",
    deliver_policy: "all",
    ack_wait: 3_600_000_000_000,
  };
  await retryWhileNew(context, () => api.request(`CONSUMER.CREATE.${stream}.${name}`, { stream_name: stream, config }));
  const replies = await fetch(context, api.connection, { stream, consumer: name, count: delivered });
  for (const reply of replies.slice(0, acknowledged)) {
    await retryWhileNew(context, () => api.connection.request(reply, "+ACK", { timeout: 5_000 }));
  }
}

/** Fetches messages for a consumer. Returns the subjects that acknowledge them. */
async function fetch(
  context: Context,
  nc: NatsConnection,
  { stream, consumer, count }: { readonly stream: string; readonly consumer: string; readonly count: number },
): Promise<readonly string[]> {
  const replies: string[] = [];
  const hasAll = await until(context, whileNew, async () => {
    replies.push(...(await fetchSome(context, nc, `${stream}.${consumer}`, count - replies.length)));
    return replies.length >= count;
  });
  if (!hasAll)
    throw new RelightError("API_ERROR", `timed out waiting for messages from consumer ${consumer} on ${stream}`);
  return replies;
}

/**
 * Returns the messages that arrive. A new consumer may not be known to all servers yet, and then there is no answer.
 */
async function fetchSome(
  context: Context,
  nc: NatsConnection,
  consumer: string,
  count: number,
): Promise<readonly string[]> {
  const inbox = createInbox();
  const replies: string[] = [];
  const ended = Promise.withResolvers<void>();
  const clock = clockOf(context);
  let stopTimer = clock.after(2_000, ended.resolve);
  const subscription = nc.subscribe(inbox, {
    callback: (_, message) => {
      const isMessage = message.reply?.startsWith("$JS.ACK.");
      if (isMessage) replies.push(message.reply as string);
      stopTimer();
      stopTimer = clock.after(isMessage ? 2_000 : 100, ended.resolve);
      if (replies.length === count) ended.resolve();
    },
  });
  try {
    nc.publish(`$JS.API.CONSUMER.MSG.NEXT.${consumer}`, JSON.stringify({ batch: count, no_wait: true }), {
      reply: inbox,
    });
    await ended.promise;
  } finally {
    stopTimer();
    subscription.unsubscribe();
  }
  return replies;
}

/** The servers with a replica of the stream, the leader first. */
export function homesOf({ cluster }: StreamInfo): readonly string[] {
  return [...(cluster?.leader ? [cluster.leader] : []), ...(cluster?.replicas ?? []).map(({ name }) => name)];
}

/** The longest time that a new cluster may need to answer, even on a busy machine. */
const whileNew: Patience = { withinMs: 120_000, everyMs: 100 };

/**
 * Retries a request to a cluster that is new or has just lost a node. A stream may not be known to all servers yet, and
 * an election takes time. Use it only for requests that can be repeated safely.
 */
function retryWhileNew<Answer>(context: Context, ask: () => Promise<Answer>): Promise<Answer> {
  return retry(context, whileNew, ask, (error) => !isRelightError(error, "CONNECTION_LOST"));
}
