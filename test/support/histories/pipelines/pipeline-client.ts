import { createHash, randomBytes, randomUUID } from "node:crypto";
import { createInbox, headers, type Msg, type NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { jsRequest } from "../../js-request.ts";
import { awaitConsumers, createConsumer, createStream } from "../../stream-setup.ts";
import { patiently, requestMs } from "../patiently.ts";
import type { PipelineStep, PipelineStream } from "./plan-pipeline.ts";

/** The body of a message. A message of a stream has one event, and a key of the projection has many. */
export interface Payload {
  readonly events: readonly number[];
  readonly objects: readonly string[];
}

interface ObjectInfo {
  readonly name: string;
  readonly nuid: string;
  readonly digest: string;
}

/** Short, because the drain waits this long for the messages that were pending in the backup. */
const ackWaitMs = 1_500;
const chunkBytes = 1_024;
const ballast = randomBytes(64 * 1024);

const bucketOf = ({ name }: PipelineStream): string => name.slice(name.indexOf("_") + 1);
const digestOf = (content: Uint8Array): string =>
  `SHA-256=${createHash("sha256").update(content).digest("base64url")}=`;

/** From the reply subject: $JS.ACK.<stream>.<consumer>.<deliveries>.<sequence>.<consumer sequence>.<time>.<pending> */
export function parseDelivery({ reply = "" }: Msg): { readonly deliveries: number; readonly sequence: number } {
  const [deliveries, sequence] = reply.split(".").slice(4).map(Number) as [number, number];
  return { deliveries, sequence };
}

/** A pipeline's access to the streams of its accounts on one site. Each account's user and password are its name. */
export class PipelineClient implements AsyncDisposable {
  readonly #connections = new Map<string, NatsConnection>();

  static async connect(url: string, accounts: readonly string[]): Promise<PipelineClient> {
    const client = new PipelineClient();
    for (const account of accounts) {
      const options = { servers: url, user: account, pass: account, timeout: 60_000, noAsyncTraces: true };
      client.#connections.set(account, await connect(options));
    }
    return client;
  }

  connectionTo({ account }: PipelineStream): NatsConnection {
    return this.#connections.get(account) as NatsConnection;
  }

  async createStream(stream: PipelineStream, replicas: number): Promise<void> {
    const { name, kind, ballastMessages } = stream;
    const bucket = { discard: "new", allow_rollup_hdrs: true, allow_direct: true };
    const config = {
      limits: { subjects: [`${name}.*`] },
      workqueue: { subjects: [`${name}.*`], retention: "workqueue" },
      interest: { subjects: [`${name}.*`], retention: "interest" },
      keys: { ...bucket, subjects: [`$KV.${bucketOf(stream)}.>`], max_msgs_per_subject: 1, deny_delete: true },
      objects: { ...bucket, subjects: [`$O.${bucketOf(stream)}.C.>`, `$O.${bucketOf(stream)}.M.>`] },
    }[kind];
    await createStream(this.connectionTo(stream), { name, ...config }, { replicas });
    await Promise.all(Array.from({ length: ballastMessages }, () => this.#publish(stream, `${name}.ballast`, ballast)));
  }

  async createConsumers(stream: PipelineStream, steps: readonly PipelineStep[]): Promise<void> {
    const nc = this.connectionTo(stream);
    const filter = stream.ballastMessages > 0 ? { filter_subject: `${stream.name}.event` } : {};
    for (const { consumer } of steps) {
      await createConsumer(nc, stream.name, { durable_name: consumer, ack_wait: ackWaitMs * 1e6, ...filter });
    }
    if (stream.kind === "interest") await awaitConsumers(nc, stream.name, steps.length);
  }

  /** Returns the message's sequence. */
  publishEvent(stream: PipelineStream, payload: Payload): Promise<number> {
    return this.#publish(stream, `${stream.name}.event`, JSON.stringify(payload).padEnd(stream.eventBytes));
  }

  async putKey(bucket: PipelineStream, key: string, payload: Payload): Promise<void> {
    await this.#publish(bucket, `$KV.${bucketOf(bucket)}.${key}`, JSON.stringify(payload));
  }

  /** Stores a new object of two chunks, and returns its name. */
  async putObject(store: PipelineStream): Promise<string> {
    const name = randomUUID();
    const nuid = randomUUID();
    const bucket = bucketOf(store);
    const content = randomBytes(2 * chunkBytes);
    await this.#publish(store, `$O.${bucket}.C.${nuid}`, content.subarray(0, chunkBytes));
    await this.#publish(store, `$O.${bucket}.C.${nuid}`, content.subarray(chunkBytes));
    const info = { name, bucket, nuid, size: content.length, chunks: 2, digest: digestOf(content) };
    await this.#publish(store, `$O.${bucket}.M.${Buffer.from(name).toString("base64url")}`, JSON.stringify(info));
    return name;
  }

  /** The names of the objects whose chunks match their digest. */
  async listIntactObjects(store: PipelineStream): Promise<readonly string[]> {
    const messages = await this.readMessages(store);
    const bySubject = Map.groupBy(messages, ({ subject }) => subject);
    const isIntact = ({ nuid, digest }: ObjectInfo): boolean => {
      const chunks = bySubject.get(`$O.${bucketOf(store)}.C.${nuid}`) ?? [];
      return digestOf(Buffer.concat(chunks.map(({ data }) => data))) === digest;
    };
    return messages
      .filter(({ subject }) => subject.startsWith(`$O.${bucketOf(store)}.M.`))
      .map((message) => message.json<ObjectInfo>())
      .filter(isIntact)
      .map(({ name }) => name);
  }

  async readState(stream: PipelineStream): Promise<{ readonly last_seq: number; readonly messages: number }> {
    type Info = { state: { last_seq: number; messages: number } };
    return (await patiently(() => jsRequest<Info>(this.connectionTo(stream), `STREAM.INFO.${stream.name}`))).state;
  }

  /** All messages after the ballast. Not for queues, and nobody may publish meanwhile. */
  async readMessages(stream: PipelineStream): Promise<readonly Msg[]> {
    const count = (await this.readState(stream)).messages - stream.ballastMessages;
    if (count <= 0) return [];
    const nc = this.connectionTo(stream);
    return await patiently(async () => {
      const name = randomUUID();
      const start = { deliver_policy: "by_start_sequence", opt_start_seq: stream.ballastMessages + 1 };
      const storage = { mem_storage: true, num_replicas: 1, inactive_threshold: 30e9 };
      await createConsumer(nc, stream.name, { name, ack_policy: "none", ...start, ...storage });
      const pull = JSON.stringify({ batch: count, expires: requestMs * 1e6 });
      const replies = nc.subscribe(createInbox(), { max: count });
      using _timeout = setTimeout(() => replies.unsubscribe(), requestMs);
      nc.publish(`$JS.API.CONSUMER.MSG.NEXT.${stream.name}.${name}`, pull, { reply: replies.getSubject() });
      const messages = (await Array.fromAsync(replies)).filter(({ reply }) => reply);
      if (messages.length < count)
        throw new Error(`read only ${messages.length} of ${count} messages of ${stream.name}`);
      return messages;
    });
  }

  /** Whether the step's consumer has delivered every message, and all are acknowledged. */
  async isIdle({ from, consumer }: PipelineStep): Promise<boolean> {
    type Info = { num_pending: number; num_ack_pending: number; delivered: { stream_seq: number } };
    const info = await jsRequest<Info>(this.connectionTo(from), `CONSUMER.INFO.${from.name}.${consumer}`);
    if (info.num_pending + info.num_ack_pending > 0) return false;
    // The consumer's leader may be on a replica that does not have the newest messages yet.
    return from.kind !== "limits" || info.delivered.stream_seq >= (await this.readState(from)).last_seq;
  }

  /** Retries with the same message ID until the stream has acknowledged the message. */
  #publish(stream: PipelineStream, subject: string, data: string | Uint8Array): Promise<number> {
    const nc = this.connectionTo(stream);
    const options = { timeout: requestMs, headers: headers() };
    options.headers.set("Nats-Msg-Id", randomUUID());
    return patiently(async () => {
      const ack = (await nc.request(subject, data, options)).json<{ seq: number; error?: { description: string } }>();
      if (ack.error) throw new Error(`cannot publish to ${subject}: ${ack.error.description}`);
      return ack.seq;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#connections.values()].map((nc) => nc.close()));
  }
}
