import { createInbox, headers, type NatsConnection } from "@nats-io/nats-core";
import { eventually } from "./eventually.ts";
import { JsApiError, jsRequest } from "./js-request.ts";

export interface StreamShape {
  readonly config: { readonly name: string; readonly [setting: string]: unknown };
  readonly consumers: readonly string[];
}

export interface TakeOptions {
  /** The maximum number of messages. */
  readonly batch?: number;
  /** Every n-th message gets a delayed NAK. */
  readonly retryEvery?: number;
}

const streamNotFound = 10059;
const request = { timeout: 5_000 };

/** What applications do, by raw requests. Like them, it tries again while servers restart or elect. */
export class Client {
  readonly nc: NatsConnection;
  readonly #replicas: number;
  #count = 0;

  constructor(nc: NatsConnection, replicas: number) {
    this.nc = nc;
    this.#replicas = replicas;
  }

  api<Answer>(subject: string, body?: object): Promise<Answer> {
    return eventually(() => jsRequest<Answer>(this.nc, subject, body, request), 500);
  }

  /** As `CreateOrUpdateStream` and `CreateOrUpdateConsumer` do. */
  async ensure({ config: own, consumers }: StreamShape): Promise<void> {
    const config = { num_replicas: this.#replicas, ...own };
    const create = (error: unknown): Promise<unknown> => {
      if (!(error instanceof JsApiError) || error.errCode !== streamNotFound) throw error;
      return jsRequest(this.nc, `STREAM.CREATE.${own.name}`, config, request);
    };
    await eventually(() => jsRequest(this.nc, `STREAM.UPDATE.${own.name}`, config, request).catch(create), 500);
    for (const name of consumers) {
      const consumer = { stream_name: own.name, config: { durable_name: name, ack_policy: "explicit" } };
      await this.api(`CONSUMER.CREATE.${own.name}.${name}`, consumer);
    }
  }

  async publish(subject: string, count: number): Promise<void> {
    await Promise.all(Array.from({ length: count }, () => this.#send(subject, `message ${++this.#count}`)));
  }

  async put(bucket: string, keys: readonly string[], value = "value"): Promise<void> {
    await Promise.all(keys.map((key) => this.#send(`$KV.${bucket}.${key}`, value)));
  }

  async delete(bucket: string, keys: readonly string[]): Promise<void> {
    await Promise.all(keys.map((key) => this.#send(`$KV.${bucket}.${key}`, "", "DEL")));
  }

  /** Acknowledges what the consumer has for it now. */
  async take(stream: string, consumer: string, { batch = 900, retryEvery }: TakeOptions = {}): Promise<void> {
    const reply = createInbox();
    const answers = this.nc.subscribe(reply, { timeout: 2_000, max: batch });
    this.nc.publish(`$JS.API.CONSUMER.MSG.NEXT.${stream}.${consumer}`, JSON.stringify({ batch, expires: 1e8 }), {
      reply,
    });
    const limit = setTimeout(() => answers.unsubscribe(), 1_500);
    let received = 0;
    for await (const message of answers) {
      const isRetried = retryEvery !== undefined && ++received % retryEvery === 0;
      if (!message.respond(isRetried ? '-NAK {"delay":1000000000}' : "+ACK")) break;
    }
    clearTimeout(limit);
  }

  async messagesOf(stream: string): Promise<number> {
    return (await this.api<{ state: { messages: number } }>(`STREAM.INFO.${stream}`)).state.messages;
  }

  #send(subject: string, text: string, operation?: string): Promise<void> {
    const block = headers();
    if (operation) block.set("KV-Operation", operation);
    return eventually(async () => {
      const answer = await this.nc.request(subject, text, { ...request, ...(operation && { headers: block }) });
      const { error } = answer.json<{ error?: object }>();
      if (error) throw new Error(`${subject}: ${JSON.stringify(error)}`);
    }, 500);
  }
}
