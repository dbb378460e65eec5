import { setTimeout as sleep } from "node:timers/promises";
import { createInbox, type Msg, type NatsConnection } from "@nats-io/nats-core";
import { jsRequest } from "../../js-request.ts";
import { delivery } from "../../pull.ts";
import { awaitConsumers, createConsumer, createStream } from "../../stream-setup.ts";
import { patiently, requestMs } from "../patiently.ts";
import type { JobRecord, JobRun, PurgeRecord } from "./judge-queue.ts";
import { type JobKind, jobKinds, type QueueConsumer, type QueueHistory, type QueuePurge } from "./plan-queue.ts";

/** The publisher sends one job of each kind in this time, and the workers finish as many, so the backlog stays. */
const tickMs = 500;
const ackWaitMs = 5_000;
const retryDelayMs = { some: 1_500, outage: 8_000 };
const fastBatch = 100;
/** A routine purge removes these jobs, which stay far below the threshold of 10 %. */
const rareEvery = 60;

const kindOfJob = (id: number): JobKind => jobKinds[id % jobKinds.length] as JobKind;

/** The publisher and the workers of one queue. They keep their own record of every job, and survive a swap. */
export class QueueApplication implements AsyncDisposable {
  readonly #nc: NatsConnection;
  readonly #history: QueueHistory;
  readonly #published: Omit<JobRecord, "runs">[] = [];
  /** By consumer and job. */
  readonly #runs = new Map<string, JobRun[]>();
  readonly #loops: Promise<void>[] = [];
  #lastId = 0;
  #state: "steady" | "fast" | "draining" | "stopped" = "steady";

  constructor(nc: NatsConnection, history: QueueHistory) {
    this.#nc = nc;
    this.#history = history;
  }

  /** Creates the stream, its consumers and the backlog. */
  async create(): Promise<void> {
    const { stream, retention, consumers, backlog, setting } = this.#history;
    await createStream(this.#nc, { name: stream, subjects: [`${stream}.>`], retention }, { replicas: setting.servers });
    for (const { name, kind } of consumers) {
      const filter = kind && { filter_subject: `${stream}.${kind}.>` };
      await createConsumer(this.#nc, stream, { durable_name: name, ack_wait: ackWaitMs * 1e6, ...filter });
    }
    await awaitConsumers(this.#nc, stream, consumers.length);
    await this.#publish(backlog);
  }

  start(): void {
    this.#loops.push(this.#runPublisher(), ...this.#history.consumers.map((consumer) => this.#runWorker(consumer)));
  }

  catchUp(): void {
    this.#state = "fast";
  }

  async purge(
    scope: QueuePurge["scope"],
  ): Promise<Pick<PurgeRecord, "request" | "answeredAt" | "removed" | "remaining">> {
    const { stream, backlog } = this.#history;
    const request = {
      all: {},
      subject: { filter: `${stream}.image.>` },
      oldest: { seq: (await this.#readState()).last_seq - Math.floor(backlog / 2) },
      routine: { filter: `${stream}.mail.rare` },
    }[scope];
    const { purged } = await jsRequest<{ purged: number }>(this.#nc, `STREAM.PURGE.${stream}`, request);
    const answeredAt = Date.now();
    return { request, answeredAt, removed: purged, remaining: (await this.#readState()).messages };
  }

  /** Stops the publisher, ends all failures, and waits for the workers. Returns whether they have finished in time. */
  async drain(timeoutMs: number): Promise<boolean> {
    this.#state = "draining";
    await this.#loops[0];
    for (const deadline = Date.now() + timeoutMs; Date.now() < deadline; ) {
      await sleep(tickMs);
      const areIdle = await Promise.all(this.#history.consumers.map((consumer) => this.#isIdle(consumer)));
      if (areIdle.every(Boolean)) return true;
    }
    return false;
  }

  get jobs(): readonly JobRecord[] {
    return this.#published.map((job) => {
      const receivers = this.#history.consumers.filter(({ kind }) => !kind || kind === kindOfJob(job.id));
      return { ...job, runs: receivers.map(({ name }) => this.#runs.get(`${name} ${job.id}`) ?? []) };
    });
  }

  async #readState(): Promise<{ readonly messages: number; readonly last_seq: number }> {
    type Info = { state: { messages: number; last_seq: number } };
    return (await patiently(() => jsRequest<Info>(this.#nc, `STREAM.INFO.${this.#history.stream}`))).state;
  }

  async #isIdle({ name }: QueueConsumer): Promise<boolean> {
    type Info = { num_pending: number; num_ack_pending: number };
    const info = await patiently(() => jsRequest<Info>(this.#nc, `CONSUMER.INFO.${this.#history.stream}.${name}`));
    return info.num_pending + info.num_ack_pending === 0;
  }

  async #runPublisher(): Promise<void> {
    while (this.#state === "steady" || this.#state === "fast") {
      await Promise.all([this.#publish(jobKinds.length), sleep(tickMs)]);
    }
  }

  /** A job that the stream does not acknowledge, as during a swap, is dropped and never judged. */
  async #publish(count: number): Promise<void> {
    const publishJob = async (id: number): Promise<void> => {
      const subject = `${this.#history.stream}.${kindOfJob(id)}.${id % rareEvery === 0 ? "rare" : "usual"}`;
      const sentAt = Date.now();
      const answer = await this.#nc.request(subject, String(id), { timeout: requestMs }).catch(() => undefined);
      const sequence = answer?.json<{ seq?: number }>().seq;
      if (sequence) this.#published.push({ id, subject, sequence, sentAt, storedAt: Date.now() });
    };
    await Promise.all(Array.from({ length: count }, () => publishJob(++this.#lastId)));
  }

  async #runWorker({ name, kind }: QueueConsumer): Promise<void> {
    const jobsPerTick = kind ? 1 : jobKinds.length;
    // Failures take no time, so the worker fetches more until it has finished its share.
    let remainingJobs = jobsPerTick;
    while (this.#state !== "stopped") {
      const messages = await this.#fetch(name, this.#state === "steady" ? remainingJobs : fastBatch);
      const outcomes = await Promise.all(messages.map((message) => this.#handle(name, message)));
      remainingJobs -= outcomes.filter((outcome) => outcome === "finished").length;
      if (messages.length > 0 && (remainingJobs > 0 || this.#state !== "steady")) continue;
      remainingJobs = jobsPerTick;
      await sleep(tickMs);
    }
  }

  async #fetch(consumer: string, batch: number): Promise<readonly Msg[]> {
    const replies = this.#nc.subscribe(createInbox(), { max: batch });
    using _timeout = setTimeout(() => replies.unsubscribe(), requestMs);
    const request = JSON.stringify({ batch, expires: tickMs * 1e6 });
    this.#nc.publish(`$JS.API.CONSUMER.MSG.NEXT.${this.#history.stream}.${consumer}`, request, {
      reply: replies.getSubject(),
    });
    const messages: Msg[] = [];
    for await (const message of replies) {
      // A status, such as the end of the request, has no reply subject.
      if (!message.reply) break;
      messages.push(message);
    }
    return messages;
  }

  async #handle(consumer: string, message: Msg): Promise<"finished" | "failed"> {
    const id = Number(message.string());
    const delayMs = this.#retryDelayMs(id, delivery(message).tries);
    if (delayMs !== undefined) {
      message.respond(`-NAK ${JSON.stringify({ delay: delayMs * 1e6 })}`);
      return "failed";
    }
    const key = `${consumer} ${id}`;
    const run: { at: number; confirmedAt: number | undefined } = { at: Date.now(), confirmedAt: undefined };
    this.#runs.set(key, [...(this.#runs.get(key) ?? []), run]);
    const answer = await this.#nc.request(message.reply ?? "", "+ACK", { timeout: requestMs }).catch(() => undefined);
    if (answer) run.confirmedAt = Date.now();
    return "finished";
  }

  /** Undefined if the job succeeds. */
  #retryDelayMs(id: number, deliveries: number): number | undefined {
    const { retries, backlog } = this.#history;
    if (this.#state === "draining") return undefined;
    if (retries === "some" && id % 5 === 0 && deliveries === 1) return retryDelayMs.some;
    if (retries === "outage" && id <= backlog * 0.6) return retryDelayMs.outage;
    return undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#state = "stopped";
    await Promise.all(this.#loops);
  }
}
