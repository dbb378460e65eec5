import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { Publisher } from "../accidents/publisher.ts";
import { askLeader } from "../ask-leader.ts";
import { jsRequest } from "../js-request.ts";
import { createConsumer, createStream } from "../stream-setup.ts";
import { Fetcher } from "./fetcher.ts";

/** The `max_file_store` of servers that have a reserving stream. */
export const storeBytes = 2 ** 30;
/** The stream of an accident has this setting from its creation on. */
export const republish = { src: ">", dest: "again.>" };
/** Bystanders have names of their own, by which other judges skip them. */
export const isBystander = (name: string): boolean => name.startsWith("BY_");

/** A copy looks for its origin again after up to 2 minutes. */
const settleMs = 150_000;
const requestMs = 10_000;

const consumers: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  BY_EPHEMERAL: { name: "BY_EPHEMERAL", inactive_threshold: 5e9 },
  BY_SHORT: { durable_name: "BY_SHORT", inactive_threshold: 5e9, description: "mine" },
  BY_FETCH: { durable_name: "BY_FETCH" },
};

/** Creates a stream that reserves nine tenths of each server. */
export async function reserveMost(nc: NatsConnection, replicas: number): Promise<void> {
  await createStream(nc, { name: "BY_RESERVING", max_bytes: Math.floor(0.9 * storeBytes) }, { replicas });
}

/** What lives beside the stream of an accident. An undo has to leave all of it complete and running. */
export class Bystanders implements AsyncDisposable {
  readonly #nc: NatsConnection;
  readonly #stream: string;
  readonly #busy: Publisher;
  readonly #copies = ["BY_TARGET"];
  readonly #readers = new Map<string, { readonly fetcher: Fetcher; readonly config: unknown }>();

  private constructor(nc: NatsConnection, stream: string) {
    this.#nc = nc;
    this.#stream = stream;
    this.#busy = new Publisher(nc, { name: "busy", subjectOf: () => "busy", timeoutMs: 60_000 });
    this.#busy.pauseMs = 100;
  }

  /** Creates the target of `republish`, and a busy stream that has nothing to do with `stream`. */
  static async start(nc: NatsConnection, stream: string): Promise<Bystanders> {
    await createStream(nc, { name: "BY_TARGET", subjects: [republish.dest] });
    await createStream(nc, { name: "BY_BUSY", subjects: ["busy"] });
    const bystanders = new Bystanders(nc, stream);
    bystanders.#busy.start();
    return bystanders;
  }

  /** A mirror and a source. Like readers, they would take part in what a queue removes, so a queue gets neither. */
  async addCopies(): Promise<void> {
    await createStream(this.#nc, { name: "BY_MIRROR", mirror: { name: this.#stream } });
    await createStream(this.#nc, { name: "BY_SOURCE", sources: [{ name: this.#stream }] });
    this.#copies.push("BY_MIRROR", "BY_SOURCE");
  }

  /** Consumers with a worker each. They read what comes from now on. */
  async addReaders(): Promise<void> {
    type Info = { readonly config: { readonly storage: string } };
    const { storage } = (await jsRequest<Info>(this.#nc, `STREAM.INFO.${this.#stream}`)).config;
    // With the policy "new", 2.12 and 2.14 restore a memory stream by publishing, which would hide their usual route.
    const start =
      storage === "memory"
        ? { deliver_policy: "by_start_time", opt_start_time: new Date().toISOString() }
        : { deliver_policy: "new" };
    for (const [name, config] of Object.entries(consumers)) {
      await createConsumer(this.#nc, this.#stream, { ...config, ...start, ack_wait: 3e9 });
      const fetcher = new Fetcher(this.#nc, this.#stream, name);
      this.#readers.set(name, { fetcher, config: await this.#settingsOf(name) });
    }
  }

  /**
   * What is wrong with them. `texts`: messages that the stream has acknowledged since they were all there. `named`: what
   * the undo has called wrong, with an exit code that is not 0.
   */
  async judge(texts: readonly string[], named = ""): Promise<readonly string[]> {
    await this.#busy.stop();
    const hasAll = (got: ReadonlySet<string>, wanted = texts): void => {
      const missing = wanted.filter((text) => !got.has(text));
      assert.ok(missing.length === 0, `lacks ${missing.length} of ${wanted.length}: ${missing.slice(0, 5)}`);
    };
    const checks = new Map<string, () => Promise<void>>();
    const busy = this.#busy.sent.map(({ text }) => text);
    checks.set("BY_BUSY", async () => hasAll(await this.#textsIn("BY_BUSY"), busy));
    for (const name of this.#copies) checks.set(name, async () => hasAll(await this.#textsIn(name)));
    for (const [name, { fetcher, config }] of this.#readers) {
      checks.set(name, async () => {
        if (fetcher.hasStalled && consumers[name]?.inactive_threshold) return;
        assert.deepEqual(await this.#settingsOf(name), config);
        assert.equal(fetcher.unasked, 0, "deliveries that it has not asked for");
        hasAll(fetcher.got);
      });
    }
    const judged = [...checks].filter(([name]) => !named.includes(name));
    return (await Promise.all(judged.map(([name, check]) => faultOf(name, check)))).flat();
  }

  async #textsIn(stream: string): Promise<ReadonlySet<string>> {
    return new Set((await askLeader(this.#nc, stream, requestMs)).messages.map(({ data = "" }) => atob(data)));
  }

  /** Those that a hold changes. */
  async #settingsOf(name: string): Promise<unknown> {
    type Info = { readonly config: Readonly<Record<string, unknown>> };
    const { config } = await jsRequest<Info>(this.#nc, `CONSUMER.INFO.${this.#stream}.${name}`);
    return [config.description, config.inactive_threshold, config.max_expires];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const fetchers = [...this.#readers.values()].map(({ fetcher }) => fetcher[Symbol.asyncDispose]());
    await Promise.all([this.#busy.stop(), ...fetchers]);
  }
}

async function faultOf(name: string, check: () => Promise<void>): Promise<readonly string[]> {
  for (const until = Date.now() + settleMs; ; await sleep(2_000)) {
    try {
      await check();
      return [];
    } catch (error) {
      if (Date.now() > until) return [`${name}: ${(error as Error).message}`];
    }
  }
}
