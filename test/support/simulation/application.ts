import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { awaitInterest } from "../await-interest.ts";
import { eventually } from "../eventually.ts";
import { JsApiError, jsRequest } from "../js-request.ts";
import { headerBlock, type Outgoing, publishAll } from "../publish.ts";
import { answer, type Delivery, fetchAvailable } from "../pull.ts";
import { deleteMessage, settingUp } from "../stream-setup.ts";
import {
  type Attempt,
  type ConsumerSpec,
  isCopy,
  type MessageView,
  type Place,
  type Receipt,
  type Setup,
  type StreamSpec,
  type StreamView,
  startSequence,
  streamKey,
  type World,
} from "./history.ts";
import { payloadOf, plainMessage, readStreamView, streamNames } from "./read-streams.ts";
import { type Servers, userOf } from "./servers.ts";

const keyCount = 12;
const maxStalledPulls = 100;
const postponement = `-NAK ${JSON.stringify({ delay: 3_600e9 })}`;
/** Enough for an election, and for a stream's subjects to reach every server. */
const reopenMs = 15_000;

const idOf = (payload: Uint8Array): number => Number.parseInt(Buffer.from(payload).toString().slice(1), 10);

interface Work {
  readonly count: number;
  readonly isStuck?: boolean;
  readonly postpones?: number;
  /** Runs before each acknowledgement. */
  readonly process?: (id: number, sequence: number) => Promise<void>;
}

export interface HeldJob {
  readonly id: number;
  readonly reply: string;
}

/** Publishers and workers, which use only the NATS client. */
export class Application implements AsyncDisposable {
  readonly #setup: Setup;
  readonly #servers: Servers;
  readonly #connections = new Map<Place, NatsConnection>();
  #lastId = 0;

  constructor(setup: Setup, servers: Servers) {
    this.#setup = setup;
    this.#servers = servers;
  }

  /** Call this after a server has restarted. */
  async reconnect(): Promise<void> {
    await this[Symbol.asyncDispose]();
    for (const place of new Set(this.#setup.streams.map((stream) => stream.place))) {
      const user = userOf(place);
      this.#connections.set(
        place,
        await connect({ servers: this.#servers.urlsOf(place), user, pass: user, reconnect: false }),
      );
    }
  }

  #nc({ place }: Pick<StreamSpec, "place">): NatsConnection {
    return this.#connections.get(place) as NatsConnection;
  }

  /** Creates or updates the streams and consumers. Returns the servers' refusals, which would stop a real service. */
  async declare(streams: readonly StreamSpec[]): Promise<string[]> {
    const refusals: string[] = [];
    const request = async (stream: StreamSpec, subject: string, body: object): Promise<void> => {
      await settingUp(this.#nc(stream), subject, body).catch((error: unknown) => {
        if (!(error instanceof JsApiError)) throw error;
        refusals.push(`${stream.place}: ${error.message}`);
      });
    };
    for (const stream of streams) {
      const nc = this.#nc(stream);
      const config = streamConfig(stream);
      const verb = (await streamNames(nc)).includes(stream.name) ? "UPDATE" : "CREATE";
      await request(stream, `STREAM.${verb}.${stream.name}`, config);
      if (!isCopy(stream) && this.#setup.topology === "cluster") await awaitInterest(nc, config.subjects ?? []);
      for (const consumer of stream.consumers) {
        const body = { stream_name: stream.name, config: consumerConfig(stream, consumer) };
        const address = `${stream.name}.${consumer.name}`;
        await request(stream, `CONSUMER.DURABLE.CREATE.${address}`, body).catch(async (error: unknown) => {
          // A 2.10 meta leader accepts another storage, and the consumer's 2.15 leader then drops it without an answer.
          const live = await jsRequest<{ config: { mem_storage?: boolean } }>(nc, `CONSUMER.INFO.${address}`);
          if (!consumer.isInMemory || live.config.mem_storage) throw error;
          refusals.push(`${stream.place}: no answer to CREATE.${address}, whose storage type can not be updated`);
        });
      }
    }
    return refusals;
  }

  /** Returns the subject of each new id. */
  async publish(stream: StreamSpec, count: number): Promise<Map<number, string>> {
    const ids = Array.from({ length: count }, () => ++this.#lastId);
    const messages = ids.map((id) => this.#messagesOf(stream, id));
    await publishAll(this.#nc(stream), messages.flat());
    return new Map(ids.map((id, index) => [id, messages[index]?.[0]?.subject as string]));
  }

  /** Leaves unused sequences between the messages. Returns the subject of each id that stays. */
  async publishWithGaps(stream: StreamSpec, count: number): Promise<Map<number, string>> {
    const nc = this.#nc(stream);
    const subjects = new Map<number, string>();
    for (let index = 0; index < count; index++) {
      this.#lastId += stream.kind === "kv" ? keyCount : 1;
      const id = this.#lastId;
      const { subject, payload } = this.#messagesOf(stream, id)[0] as Outgoing;
      const { seq } = (await nc.request(subject, payload, { timeout: 20_000 })).json<{ seq: number }>();
      if (stream.kind !== "kv" && index % 3 === 1) await deleteMessage(nc, stream.name, seq, false);
      else subjects.set(id, subject);
    }
    return subjects;
  }

  /** Publishes without a reply subject, so the application never learns whether the message was stored. */
  async publishPlain(stream: StreamSpec): Promise<Attempt> {
    const id = ++this.#lastId;
    const { subject } = this.#messagesOf(stream, id)[0] as Outgoing;
    const headers = headerBlock([[plainMessage.header, `${id}`]]);
    this.#nc(stream).publish(subject, payloadOf(id, plainMessage.bytes), { headers });
    await this.#nc(stream).flush();
    return { id, subject, isAcknowledged: false, isPlain: true };
  }

  /** Whether the stream exists, but no publish reaches it. The probe expects another stream, so it is never stored. */
  async isClosed(stream: StreamSpec): Promise<boolean> {
    const nc = this.#nc(stream);
    if (isCopy(stream) || !(await streamNames(nc)).includes(stream.name)) return false;
    const { subject } = this.#messagesOf(stream, 0)[0] as Outgoing;
    const headers = headerBlock([["Nats-Expected-Stream", "no-such-stream"]]);
    for (const deadline = Date.now() + reopenMs; Date.now() < deadline; await sleep(50)) {
      const reply = await nc.request(subject, "", { timeout: 2_000, headers }).catch(() => undefined);
      if (reply) return false;
    }
    return true;
  }

  /** Calls `listener` for each such advisory about one of the application's streams. */
  async onAdvisory(event: string, listener: () => void): Promise<Disposable> {
    const subscriptions = new DisposableStack();
    for (const stream of this.#setup.streams) {
      const subject = `$JS.EVENT.ADVISORY.STREAM.${event}.${stream.name}`;
      subscriptions.adopt(this.#nc(stream).subscribe(subject, { callback: listener }), (open) => open.unsubscribe());
      await this.#nc(stream).flush();
    }
    return subscriptions;
  }

  /** A stream that is being restored may refuse the message, or not answer. */
  async tryPublish(stream: StreamSpec): Promise<Attempt> {
    const id = ++this.#lastId;
    const { subject, payload } = this.#messagesOf(stream, id)[0] as Outgoing;
    const reply = await this.#nc(stream)
      .request(subject, payload, { timeout: 3_000 })
      .catch(() => undefined);
    return { id, subject, isAcknowledged: reply !== undefined && !reply.json<{ error?: object }>().error };
  }

  overwriteKeys(bucket: StreamSpec): Promise<Map<number, string>> {
    return this.publish(bucket, keyCount);
  }

  async deleteKeys(bucket: StreamSpec, subjects: readonly string[]): Promise<void> {
    await publishAll(
      this.#nc(bucket),
      subjects.map((subject) => ({ subject, headers: [["KV-Operation", "DEL"]] })),
    );
  }

  /** As the official clients do: a description that says so, and then a purge of the chunks. */
  async deleteObjects(store: StreamSpec, objects: readonly MessageView[]): Promise<void> {
    for (const { id, subject } of objects) {
      const [, description] = this.#messagesOf(store, id) as [Outgoing, Outgoing];
      const marker = {
        ...JSON.parse(String(description.payload)),
        deleted: true,
        size: 0,
        chunks: 0,
        digest: undefined,
      };
      await publishAll(this.#nc(store), [{ ...description, payload: JSON.stringify(marker) }]);
      // A restored object has its chunks under a new nuid, which a client reads from the description.
      await this.request(store, "PURGE", { filter: subject });
    }
  }

  deleteMessage(stream: StreamSpec, sequence: number): Promise<void> {
    return deleteMessage(this.#nc(stream), stream.name, sequence, false);
  }

  async deleteConsumer(stream: StreamSpec, name: string): Promise<void> {
    await jsRequest(this.#nc(stream), `CONSUMER.DELETE.${stream.name}.${name}`);
  }

  async lowerLimit(stream: StreamSpec): Promise<void> {
    await this.request(stream, "UPDATE", { ...streamConfig(stream), max_msgs: 2 });
  }

  /** It lasts until the application declares the stream again. */
  async removeLimit(stream: StreamSpec): Promise<void> {
    // An undo may have lifted max_age.
    const { config } = await jsRequest<{ config: object }>(this.#nc(stream), `STREAM.INFO.${stream.name}`);
    await this.request(stream, "UPDATE", { ...config, max_msgs: -1 });
  }

  #messagesOf({ name, kind, isLarge, payloadBytes }: StreamSpec, id: number): Outgoing[] {
    const payload = payloadOf(id, payloadBytes ?? (isLarge ? 100_000 : 24));
    const bucket = name.replace(/^(?:KV|OBJ)_/, "");
    if (kind === "kv") return [{ subject: `$KV.${bucket}.key${id % keyCount}`, payload }];
    if (kind === "objects") return objectMessages(bucket, id, payload);
    const detail = this.#setup.hasSmallPayloads ? `${id}`.padEnd(700, "x") : `${id % 5}`;
    return [{ subject: `${name}.${id % 2 === 0 ? "even" : "odd"}.${detail}`, payload }];
  }

  /** Returns the ids that the worker has received, and what it did with them. */
  async work(
    stream: StreamSpec,
    consumer: string,
    { count, isStuck, postpones = 0, process }: Work,
  ): Promise<Record<"received" | "finished" | "postponed", number[]>> {
    const nc = this.#nc(stream);
    const deliveries = await eventually(() => this.#fetch(stream, consumer, count));
    const finished = deliveries.slice(isStuck ? 1 : 0);
    const postponed = finished.splice(Math.max(0, finished.length - postpones));
    for (const delivery of finished) {
      await process?.(idOf(delivery.payload), delivery.sequence);
      await answer(nc, [delivery]);
    }
    for (const { reply } of postponed) await nc.request(reply, postponement, { timeout: 20_000 });
    const ids = (jobs: readonly Delivery[]): number[] => jobs.map(({ payload }) => idOf(payload));
    return { received: ids(deliveries), finished: ids(finished), postponed: ids(postponed) };
  }

  /** One pull that waits, as those of the official clients do. A consumer that is being restored may refuse it. */
  async tryWork(stream: StreamSpec, consumer: string): Promise<Receipt | undefined> {
    const nc = this.#nc(stream);
    const subject = `$JS.API.CONSUMER.MSG.NEXT.${stream.name}.${consumer}`;
    const job = await nc
      .request(subject, JSON.stringify({ batch: 1, expires: 200e6 }), { timeout: 2_000, noMux: true })
      .catch(() => undefined);
    if (!job?.reply?.startsWith("$JS.ACK.")) return undefined;
    const confirmation = await nc.request(job.reply, "+ACK", { timeout: 2_000 }).catch(() => undefined);
    return { id: idOf(job.data), isConfirmed: confirmation !== undefined };
  }

  /** Takes one job, if there is one, and leaves it unacknowledged. */
  async takeJob(stream: StreamSpec, consumer: string): Promise<HeldJob | undefined> {
    const [delivery] = await eventually(() => this.#fetch(stream, consumer, 1));
    return delivery && { id: idOf(delivery.payload), reply: delivery.reply };
  }

  /**
   * Acknowledges a job at the worst moment: while another worker has the whole backlog, which it then rejects. Returns the
   * ids that the other worker has received.
   */
  async acknowledgeLate(stream: StreamSpec, consumer: string, { reply }: HeldJob): Promise<number[]> {
    const nc = this.#nc(stream);
    const backlog = await eventually(() => this.#fetch(stream, consumer, 500));
    // A server does not answer an acknowledgement that it ignores.
    nc.publish(reply, "+ACK");
    await answer(nc, backlog, "-NAK");
    return backlog.map(({ payload }) => idOf(payload));
  }

  /** On 2.10, a `last_per_subject` consumer leaves one pull unanswered for each of its first messages that is gone. */
  async #fetch(stream: StreamSpec, consumer: string, count: number): Promise<Delivery[]> {
    const nc = this.#nc(stream);
    const mayStall =
      this.#setup.versions.includes("2.10") &&
      stream.consumers.some(({ name, policy }) => name === consumer && policy === "last_per_subject");
    if (!mayStall) return await fetchAvailable(nc, stream.name, consumer, count);
    const deliveries: Delivery[] = [];
    for (let pull = 0; pull < maxStalledPulls && deliveries.length < count; pull++) {
      deliveries.push(...(await fetchAvailable(nc, stream.name, consumer, count - deliveries.length, 250)));
      const info = await jsRequest<{ num_pending: number }>(nc, `CONSUMER.INFO.${stream.name}.${consumer}`);
      if (info.num_pending === 0) break;
    }
    return deliveries;
  }

  async request(stream: StreamSpec, verb: "PURGE" | "DELETE" | "INFO" | "UPDATE", body?: object): Promise<void> {
    await jsRequest(this.#nc(stream), `STREAM.${verb}.${stream.name}`, body);
  }

  /** Makes other replicas lead. */
  async stepDown(stream: StreamSpec): Promise<void> {
    const subjects = stream.consumers.map(({ name }) => `CONSUMER.LEADER.STEPDOWN.${stream.name}.${name}`);
    for (const subject of [...subjects, `STREAM.LEADER.STEPDOWN.${stream.name}`])
      await jsRequest(this.#nc(stream), subject, undefined, { timeout: 2_000 }).catch(() => {});
  }

  /** `previous`: see {@link readStreamView}. */
  async readWorld(previous?: World): Promise<World> {
    const read = async (stream: StreamSpec): Promise<(readonly [string, StreamView])[]> => {
      const view = await readStreamView(this.#nc(stream), stream.name, previous?.get(streamKey(stream)));
      return view ? [[streamKey(stream), view]] : [];
    };
    return new Map((await Promise.all(this.#setup.streams.map(read))).flat());
  }

  /** Streams that the application did not create. */
  async strangers(): Promise<string[]> {
    const declared = new Set(this.#setup.streams.map(streamKey));
    const listing = [...this.#connections].map(async ([place, nc]) =>
      (await streamNames(nc)).map((name) => streamKey({ place, name })),
    );
    return (await Promise.all(listing)).flat().filter((key) => !declared.has(key));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#connections.values()].map((nc) => nc.close()));
    this.#connections.clear();
  }
}

function streamConfig(stream: StreamSpec): { readonly subjects?: readonly string[] } {
  const { name, kind, origin, maxAgeSeconds = 0 } = stream;
  const bucket = name.replace(/^(?:KV|OBJ)_/, "");
  const ofBuckets = { allow_rollup_hdrs: true, allow_direct: true, discard: "new" };
  const ofKind = {
    limits: { subjects: [`${name}.>`] },
    workqueue: { subjects: [`${name}.>`], retention: kind },
    interest: { subjects: [`${name}.>`], retention: kind },
    kv: { ...ofBuckets, subjects: [`$KV.${bucket}.>`], max_msgs_per_subject: 1, deny_delete: true },
    objects: { ...ofBuckets, subjects: [`$O.${bucket}.C.>`, `$O.${bucket}.M.>`] },
    mirror: { mirror: { name: origin } },
    source: { sources: [{ name: origin }] },
  }[kind];
  const common = {
    name,
    storage: stream.isInMemory ? "memory" : "file",
    num_replicas: stream.isReplicated ? 3 : 1,
    compression: stream.isCompressed ? "s2" : "none",
    max_age: maxAgeSeconds * 1e9,
    max_msgs: stream.maxMessages ?? -1,
  };
  return { ...common, ...ofKind };
}

function consumerConfig(stream: StreamSpec, { name, policy, isFiltered, isInMemory }: ConsumerSpec): object {
  return {
    durable_name: name,
    ack_policy: "explicit",
    // No redelivery may happen by itself during a history.
    ack_wait: 3_600e9,
    deliver_policy: policy,
    filter_subject: isFiltered ? `${stream.name}.even.>` : `${stream.name}.>`,
    ...(policy === "by_start_sequence" && { opt_start_seq: startSequence }),
    ...(policy === "by_start_time" && { opt_start_time: "2020-01-01T00:00:00Z" }),
    ...(isInMemory && { mem_storage: true }),
  };
}

/** An object of one chunk, as the official clients store it. */
function objectMessages(bucket: string, id: number, payload: string): Outgoing[] {
  const base64 = (bytes: Buffer): string => bytes.toString("base64").replaceAll("+", "-").replaceAll("/", "_");
  const name = `object-${id}`;
  const nuid = `N${id}`.padEnd(22, "X");
  const digest = `SHA-256=${base64(createHash("sha256").update(payload).digest())}`;
  const description = { name, bucket, nuid, size: payload.length, chunks: 1, digest, mtime: "2027-01-01T00:00:00Z" };
  return [
    { subject: `$O.${bucket}.C.${nuid}`, payload },
    {
      subject: `$O.${bucket}.M.${base64(Buffer.from(name))}`,
      payload: JSON.stringify(description),
      headers: [["Nats-Rollup", "sub"]],
    },
  ];
}
