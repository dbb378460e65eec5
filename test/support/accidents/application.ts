import assert from "node:assert/strict";
import type { NatsConnection } from "@nats-io/nats-core";
import { RawBucket } from "../bucket-clients.ts";
import { republish } from "../bystanders/bystanders.ts";
import { patiently, requestMs } from "../histories/patiently.ts";
import { jsRequest } from "../js-request.ts";
import { readConsumers } from "../read-consumers.ts";
import { awaitConsumers, createConsumer, createStream, purgeStream } from "../stream-setup.ts";
import { startController } from "./controller.ts";
import { fillKeys, overwriteKeys } from "./overwrite-keys.ts";
import type { Round, WorkerPlan } from "./plan-round.ts";
import { Publisher, type Sent } from "./publisher.ts";
import { Worker } from "./worker.ts";

/** The stream of a round, with its publishers, its consumers and its controller. */
export class Application implements AsyncDisposable {
  readonly stream: string;
  readonly bucket: RawBucket | undefined;
  readonly workers: readonly Worker[];
  readonly publishers: readonly [Publisher, Publisher];
  readonly #nc: NatsConnection;
  readonly #round: Round;
  readonly #config: { readonly name: string; readonly [setting: string]: unknown };
  readonly #first: Publisher;
  #stopController: (() => Promise<void>) | undefined;

  /** In a cluster the two connections go to different servers. */
  constructor(round: Round, [nc, other]: readonly [NatsConnection, NatsConnection]) {
    const isKeys = round.accident === "overwritten keys";
    this.#nc = nc;
    this.#round = round;
    this.stream = isKeys ? "KV_conf" : "ORDERS";
    this.bucket = isKeys ? new RawBucket(nc, this.stream) : undefined;
    const subjects = [isKeys ? "$KV.conf.>" : "ORDERS.>"];
    this.#config = { name: this.stream, subjects, num_replicas: round.setting.servers, republish, ...round.config };
    const subjectOf = (number: number, text: string): string =>
      isKeys ? `$KV.conf.app.${text}` : `ORDERS.${"ab"[number % 2]}`;
    const publisher = (name: string, on: NatsConnection): Publisher =>
      new Publisher(on, { name, subjectOf, retries: round.retries });
    this.#first = publisher("old", nc);
    this.publishers = [publisher("p", nc), publisher("q", other)];
    // On a slow machine, they would fill a limited stream before its undo, which is then rightly refused.
    const { max_msgs, max_bytes, max_msgs_per_subject } = round.config;
    if (!isKeys && (max_msgs || max_bytes || max_msgs_per_subject))
      for (const one of this.publishers) one.pauseMs = 250;
    this.workers = round.workers.map((plan, at) => new Worker(at % 2 ? nc : other, this.stream, plan));
  }

  get sent(): readonly Sent[] {
    return [this.#first, ...this.publishers].flatMap(({ sent }) => sent);
  }

  /** Creates and fills the stream, and lets the consumers get as far as they are to. */
  async start(): Promise<void> {
    const { messages } = this.#round;
    await this.#create(this.workers);
    if (this.bucket) await fillKeys(this.bucket);
    await this.#first.burst(messages);
    for (const publisher of this.publishers) publisher.start();
    for (const worker of this.workers) {
      const { progress, filter } = worker.plan;
      const share = Math.floor((messages * progress) / (filter ? 200 : 100));
      worker.wants = progress === 100 ? Number.POSITIVE_INFINITY : share;
      worker.start();
      await patiently(async () => assert.ok(worker.got.size >= share, `${worker.plan.name} gets no messages`));
    }
  }

  async haveAccident(): Promise<void> {
    const { accident, controllerMs, number } = this.#round;
    if (this.bucket) await overwriteKeys(this.bucket);
    else if (accident === "purge") await purgeStream(this.#nc, this.stream);
    else if (accident === "filtered purge") await purgeStream(this.#nc, this.stream, { filter: "ORDERS.a" });
    else await jsRequest(this.#nc, `STREAM.DELETE.${this.stream}`);
    if (accident === "re-creation") {
      // A queue needs all its consumers. Otherwise the application may forget one.
      const forgets = !("retention" in this.#round.config) && number % 3 === 0;
      await patiently(() => this.#create(this.workers.slice(Number(forgets))));
    }
    const wanted = { stream: this.#config, consumers: this.workers.map(({ config }) => config) };
    if (controllerMs) this.#stopController = startController(this.#nc, wanted, controllerMs);
  }

  /** The acknowledgement floor of each consumer. */
  async floors(): Promise<ReadonlyMap<string, number>> {
    const all = await patiently(() => readConsumers(this.#nc, this.stream));
    return new Map(all.map(({ name, ack_floor }) => [name, ack_floor.stream_seq]));
  }

  resume(moment: WorkerPlan["resumes"]): void {
    for (const worker of this.workers) if (worker.plan.resumes === moment) worker.wants = Number.POSITIVE_INFINITY;
  }

  /** Stops all that changes the stream. */
  async rest(): Promise<void> {
    for (const worker of this.workers) worker.wants = 0;
    await Promise.all([this.#stopController?.(), ...this.publishers.map((publisher) => publisher.stop())]);
  }

  /** Lets a consumer deliver all that it has. Throws if it does not come to an end. */
  async drain(worker: Worker): Promise<void> {
    const { name } = worker.plan;
    [worker.wants, worker.holds] = [Number.POSITIVE_INFINITY, false];
    await patiently(async () => {
      const info = await jsRequest(this.#nc, `CONSUMER.INFO.${this.stream}.${name}`, undefined, { timeout: requestMs });
      const { num_pending, num_ack_pending, delivered, ack_floor } = info;
      const state = JSON.stringify({ num_pending, num_ack_pending, delivered, ack_floor });
      assert.ok(num_pending === 0 && num_ack_pending === 0, `${name} does not finish: ${state}`);
    });
  }

  async #create(workers: readonly Worker[]): Promise<void> {
    await createStream(this.#nc, this.#config);
    for (const { config } of workers) await createConsumer(this.#nc, this.stream, config);
    await awaitConsumers(this.#nc, this.stream, workers.length);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.rest(), ...this.workers.map((worker) => worker.stop())]);
  }
}
