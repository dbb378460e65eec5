import { setTimeout as sleep } from "node:timers/promises";
import { createInbox, type NatsConnection } from "@nats-io/nats-core";
import { Client } from "../application-client.ts";
import type { Acknowledged, StreamKind } from "./judge.ts";

interface AppStream {
  readonly name: string;
  readonly kind: StreamKind;
  /** What its subjects begin with. */
  readonly prefix: string;
  readonly settings: object;
}

const bucket = { max_msgs_per_subject: 1, discard: "new", allow_direct: true, allow_rollup_hdrs: true };
export const streams: readonly AppStream[] = [
  { name: "ORDERS", kind: "log", prefix: "orders", settings: {} },
  { name: "AUDIT", kind: "log", prefix: "audit", settings: { num_replicas: 1 } },
  { name: "JOBS", kind: "queue", prefix: "jobs", settings: { retention: "workqueue" } },
  { name: "KV_cfg", kind: "bucket", prefix: "$KV.cfg", settings: { ...bucket, deny_delete: true } },
];
/** The durable consumer of each stream but the bucket. */
export const consumer = "work";

const publishEveryMs = 1_000;
const pullEveryMs = 1_000;
/** The queue's worker stays behind, so that jobs are waiting when a failure comes. */
const waitingJobs = 10;
const firstMessages = 50;

/** A publisher for each stream and a worker for each consumer. They record what they were told, and what they got. */
export class Applications implements AsyncDisposable {
  readonly acknowledged: Acknowledged[] = [];
  /** The ids of the messages that the workers have got. No two streams share an id. */
  readonly done = new Set<number>();
  readonly #nc: NatsConnection;
  readonly #publishers: Promise<void>[] = [];
  readonly #workers: Promise<void>[] = [];
  #state: "running" | "draining" | "stopped" = "running";
  #lastId = 0;

  private constructor(nc: NatsConnection) {
    this.#nc = nc;
  }

  static async start(nc: NatsConnection): Promise<Applications> {
    const applications = new Applications(nc);
    const client = new Client(nc, 3);
    for (const stream of streams) {
      const { name, kind, prefix, settings } = stream;
      const consumers = kind === "bucket" ? [] : [consumer];
      await client.ensure({ config: { name, subjects: [`${prefix}.>`], ...settings }, consumers });
      await Promise.all(Array.from({ length: firstMessages }, (_, count) => applications.#publish(stream, count)));
    }
    for (const stream of streams) {
      applications.#publishers.push(applications.#keepPublishing(stream));
      if (stream.kind !== "bucket") applications.#workers.push(applications.#keepWorking(stream));
    }
    return applications;
  }

  /** Publishes large messages to a stream. */
  async grow(name: string, count: number, bytes: number): Promise<void> {
    for (const stream of streams.filter((one) => one.name === name))
      for (let sent = 0; sent < count; sent++) await this.#publish(stream, sent, bytes);
  }

  /** Stops the publishers, and lets the workers take all that is left. */
  async drain(): Promise<void> {
    this.#state = "draining";
    await Promise.all(this.#publishers);
  }

  async #keepPublishing(stream: AppStream): Promise<void> {
    for (let count = firstMessages; this.#state === "running"; count++) {
      await this.#publish(stream, count);
      await sleep(publishEveryMs);
    }
  }

  /** A message without an acknowledgement is not sent again: nobody has promised to keep it. */
  async #publish({ name, prefix }: AppStream, count: number, bytes = 200): Promise<void> {
    const id = ++this.#lastId;
    // In the bucket, every second value overwrites another. The others stay, so that their loss can be seen.
    const subject = count >= firstMessages && count % 2 === 0 ? `${prefix}.hot${count % 10}` : `${prefix}.key${count}`;
    const sentAt = Date.now();
    try {
      const answer = await this.#nc.request(subject, `${id} `.padEnd(bytes, "x"), { timeout: 3_000 });
      const { seq, error } = answer.json<{ readonly seq?: number; readonly error?: object }>();
      if (seq && !error) this.acknowledged.push({ stream: name, subject, id, sequence: seq, sentAt, at: Date.now() });
    } catch {
      // Nobody has answered.
    }
  }

  async #keepWorking({ name, kind }: AppStream): Promise<void> {
    const reply = createInbox();
    this.#nc.subscribe(reply, {
      callback: (error, message) => {
        if (error || message.data.length === 0) return;
        this.done.add(Number.parseInt(message.string(), 10));
        message.respond("+ACK");
      },
    });
    while (this.#state !== "stopped") {
      const waiting = this.acknowledged.filter(({ stream, id }) => stream === name && !this.done.has(id)).length;
      const batch = kind === "queue" && this.#state === "running" ? Math.max(waiting - waitingJobs, 1) : 500;
      const request = JSON.stringify({ batch, expires: pullEveryMs * 0.9e6 });
      this.#nc.publish(`$JS.API.CONSUMER.MSG.NEXT.${name}.${consumer}`, request, { reply });
      await sleep(pullEveryMs);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#state = "stopped";
    await Promise.all([...this.#publishers, ...this.#workers]);
  }
}
