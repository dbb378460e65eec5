// The applications of a move. They use nats.js as its documentation does, with its default timeouts unless told otherwise.
import { setTimeout as sleep } from "node:timers/promises";
import { type ConsumerMessages, type JetStreamClient, type JsMsg, jetstream } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";

export interface AppStream {
  readonly name: string;
  /** What its subjects begin with. */
  readonly prefix: string;
  readonly replicas: number;
  /** A bucket has no history and no worker. */
  readonly isBucket?: boolean;
}

export const streams: readonly AppStream[] = [
  { name: "ORDERS", prefix: "orders", replicas: 3 },
  { name: "AUDIT", prefix: "audit", replicas: 1 },
  { name: "KV_cfg", prefix: "$KV.cfg", replicas: 3, isBucket: true },
];
export const consumer = "work";
const publishEveryMs = 20;

/** What the publisher and the worker of one stream have seen. Times are those of `performance.now()`. */
export class Traffic {
  /** When each message was acknowledged to the publisher, by its text. */
  readonly published = new Map<string, number>();
  /** When the worker first got each message. */
  readonly delivered = new Map<string, number>();
  /** The messages whose acknowledgement by the worker the server has confirmed. */
  readonly confirmed = new Set<string>();
  /** Further deliveries of a message, before and after that confirmation. */
  readonly redelivered = { unconfirmed: 0, confirmed: 0 };
}

/** A publisher for each stream, and a worker for each but the bucket. They can be stopped and started elsewhere. */
export class Applications implements AsyncDisposable {
  readonly traffic = new Map(streams.map((stream) => [stream, new Traffic()]));
  #connection: NatsConnection | undefined;
  #publishers: Promise<void>[] = [];
  #workers: { readonly messages: ConsumerMessages; readonly ended: Promise<void> }[] = [];
  #isPublishing = false;
  readonly #pullMs: number;

  /** `pullMs`: when a worker's pull expires. The client notices a lost pull after two heartbeats, which take as long. */
  constructor(pullMs: number) {
    this.#pullMs = pullMs;
  }

  /** Of the servers that join the cluster later, the client learns from the cluster. */
  async start(urls: readonly string[]): Promise<void> {
    this.#connection = await connect({ servers: [...urls], maxReconnectAttempts: -1 });
    const js = jetstream(this.#connection);
    this.#isPublishing = true;
    this.#publishers = [...this.traffic].map(([stream, traffic]) => this.#keepPublishing(js, stream, traffic));
    for (const [{ name, isBucket }, traffic] of this.traffic) {
      if (isBucket) continue;
      const messages = await (await js.consumers.get(name, consumer)).consume({ expires: this.#pullMs });
      this.#workers.push({ messages, ended: keepWorking(messages, traffic) });
    }
  }

  /** Workers finish the messages that they hold. What they have not got by then stays in the stream. */
  async stop(): Promise<void> {
    await this.stopPublishers();
    for (const { messages } of this.#workers) messages.stop();
    await Promise.all(this.#workers.splice(0).map(({ ended }) => ended));
    await this.#connection?.close();
  }

  async stopPublishers(): Promise<void> {
    this.#isPublishing = false;
    await Promise.all(this.#publishers);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Sends each message until it is acknowledged. Its id lets the server drop a second copy. */
  async #keepPublishing(js: JetStreamClient, { name, prefix }: AppStream, { published }: Traffic): Promise<void> {
    while (this.#isPublishing) {
      const text = `${name}-${published.size + 1}`;
      const ack = await js.publish(`${prefix}.live.${text}`, text, { msgID: text }).catch(() => undefined);
      if (ack) published.set(text, performance.now());
      await sleep(publishEveryMs);
    }
  }
}

async function keepWorking(messages: ConsumerMessages, traffic: Traffic): Promise<void> {
  const working = new Set<Promise<void>>();
  for await (const message of messages) {
    const work = take(message, traffic).then(() => void working.delete(work));
    working.add(work);
  }
  await Promise.all(working);
}

async function take(message: JsMsg, { delivered, confirmed, redelivered }: Traffic): Promise<void> {
  const text = message.string();
  if (!delivered.has(text)) delivered.set(text, performance.now());
  else redelivered[confirmed.has(text) ? "confirmed" : "unconfirmed"]++;
  if (await message.ackAck().catch(() => false)) confirmed.add(text);
}
