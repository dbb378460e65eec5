import { setTimeout as sleep } from "node:timers/promises";
import { createInbox, type Msg, type Subscription } from "@nats-io/nats-core";
import { requestMs } from "../patiently.ts";
import { type Payload, type PipelineClient, parseDelivery } from "./pipeline-client.ts";
import type { Pipeline, PipelineStep, PipelineStream } from "./plan-pipeline.ts";

const nakDelayMs = 400;
const eventsAtFullRate = 30;
const pullEveryMs = 500;
/** The projection has few keys, so that they are overwritten during a backup. */
const keyCount = 8;

/** The producer and the workers of a pipeline on one site, with a log of what they did. */
export class PipelineApplication implements AsyncDisposable {
  /** What the producer has published, by its sequence in the input stream. */
  readonly produced = new Map<number, Payload>();
  /** For each consumer, the stream sequences that it has received. */
  readonly delivered = new Map<string, Set<number>>();
  /** For each consumer, the stream sequences whose acknowledgement the server has confirmed. */
  readonly acknowledged = new Map<string, Set<number>>();
  readonly #pipeline: Pipeline;
  readonly #client: PipelineClient;
  readonly #projection = new Map<string, Payload>();
  readonly #subscriptions: Subscription[] = [];
  readonly #tasks: Promise<void>[] = [];
  #isStopped = false;
  #failure: unknown;

  constructor(pipeline: Pipeline, client: PipelineClient) {
    this.#pipeline = pipeline;
    this.#client = client;
  }

  /** `sendsNaks`: false after the restore, when the cause of the retries is over. */
  async startWorkers({ sendsNaks }: { readonly sendsNaks: boolean }): Promise<void> {
    for (const step of this.#pipeline.steps) {
      if (step.to.kind === "keys") await this.#loadProjection(step.to);
      this.#run(this.#work(step, sendsNaks));
    }
  }

  async produce(count: number): Promise<void> {
    const { input } = this.#pipeline;
    for (let index = 0; index < count; index++) {
      const payload = await this.#attachObject(input, { events: [this.produced.size + 1], objects: [] });
      this.produced.set(await this.#client.publishEvent(input, payload), payload);
    }
  }

  startProducer(): void {
    const produceUntilStopped = async (): Promise<void> => {
      while (!this.#isStopped) {
        // Backups take longer on a busy machine. At a fixed rate, that would add events and make it busier still.
        const slowdown = Math.max(1, this.produced.size / eventsAtFullRate);
        await Promise.all([this.produce(1), sleep(this.#pipeline.eventIntervalMs * slowdown)]);
      }
    };
    this.#run(produceUntilStopped());
  }

  /** Waits for the work in progress. Throws if the producer or a worker has failed. */
  async stop(): Promise<void> {
    await this[Symbol.asyncDispose]();
    if (this.#failure) throw this.#failure;
  }

  #run(task: Promise<void>): void {
    this.#tasks.push(
      task.catch((error: unknown) => {
        this.#failure ??= error;
      }),
    );
  }

  async #work(step: PipelineStep, sendsNaks: boolean): Promise<void> {
    const nc = this.#client.connectionTo(step.from);
    const delivered = new Set<number>();
    const acknowledged = new Set<number>();
    this.delivered.set(step.consumer, delivered);
    this.acknowledged.set(step.consumer, acknowledged);
    const reply = createInbox();
    const subscription = nc.subscribe(reply);
    this.#subscriptions.push(subscription);
    const request = JSON.stringify({ batch: 200, expires: 2 * pullEveryMs * 1e6 });
    const pull = (): void =>
      nc.publish(`$JS.API.CONSUMER.MSG.NEXT.${step.from.name}.${step.consumer}`, request, { reply });
    pull();
    using _pulls = setInterval(pull, pullEveryMs);
    const processed = new Set<number>();
    for await (const message of subscription) {
      if (this.#isStopped) break;
      const isStatus = !message.reply;
      if (isStatus) continue;
      const { sequence } = parseDelivery(message);
      delivered.add(sequence);
      if (sendsNaks && needsNak(step, message)) {
        message.respond(`-NAK ${JSON.stringify({ delay: nakDelayMs * 1e6 })}`);
        continue;
      }
      // On a slow machine the ack wait expires often, and to repeat that work would overload the next steps.
      if (!processed.has(sequence)) await this.#process(step, message.json<Payload>());
      processed.add(sequence);
      // An acknowledgement that gets lost only causes another delivery.
      nc.request(message.reply as string, "+ACK", { timeout: requestMs }).then(
        () => acknowledged.add(sequence),
        () => {},
      );
    }
  }

  async #process({ to }: PipelineStep, payload: Payload): Promise<void> {
    if (to.kind !== "keys") {
      await this.#client.publishEvent(to, await this.#attachObject(to, payload));
      return;
    }
    const key = `group${(payload.events[0] as number) % keyCount}`;
    const { events = [], objects = [] } = this.#projection.get(key) ?? {};
    const value = { events: [...events, ...payload.events], objects: [...objects, ...payload.objects] };
    await this.#client.putKey(to, key, value);
    this.#projection.set(key, value);
  }

  async #loadProjection(bucket: PipelineStream): Promise<void> {
    for (const message of await this.#client.readMessages(bucket)) {
      this.#projection.set(message.subject.split(".").at(-1) as string, message.json<Payload>());
    }
  }

  async #attachObject(destination: PipelineStream, payload: Payload): Promise<Payload> {
    const { objects } = this.#pipeline;
    if (objects?.referrer !== destination || (payload.events[0] as number) % objects.every !== 0) return payload;
    return { ...payload, objects: [await this.#client.putObject(objects.store)] };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    await Promise.all(this.#tasks);
  }
}

function needsNak({ nakEvery, stuckEvent }: PipelineStep, message: Msg): boolean {
  const event = message.json<Payload>().events[0] as number;
  if (event === stuckEvent) return true;
  return nakEvery !== undefined && event % nakEvery === 0 && parseDelivery(message).deliveries === 1;
}
