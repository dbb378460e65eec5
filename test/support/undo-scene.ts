import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { backupToRepository } from "../../src/backup/repository/backup-to-repository.ts";
import type { ConsumerInfo } from "../../src/jetstream/api-types.ts";
import type { Session } from "../../src/jetstream/session.ts";
import type { Repository } from "../../src/repository/repository.ts";
import type { FoundAccident } from "../../src/restore/choose/accident.ts";
import { Accidents, withLosses } from "../../src/restore/choose/find-accidents.ts";
import type { StreamRestoreResult } from "../../src/restore/job/restore-result.ts";
import type { MergePlan } from "../../src/restore/plan/restore-plan.ts";
import type { StreamState } from "../../src/source/choose-state.ts";
import { repositorySources } from "../../src/source/repository-source.ts";
import { selectStreams } from "../../src/source/select-streams.ts";
import { eventually } from "./eventually.ts";
import { type RestoreStreamsOptions, restoreStreams } from "./flat-restores.ts";
import { jsRequest } from "./js-request.ts";
import { publishAll } from "./publish.ts";
import { answer, fetchMessages } from "./pull.ts";
import { createStream } from "./stream-setup.ts";

/** A message as the server gives it. */
export interface Stored {
  readonly seq: number;
  readonly time: string;
  readonly text: string;
}

/** One stream with an accident, on a server that other scenes use too. Each message has a text of its own. */
export class UndoScene {
  readonly name: string;
  readonly nc: NatsConnection;
  readonly session: Session;
  readonly repository: Repository;
  #count = 0;

  constructor(name: string, session: Session, repository: Repository) {
    this.name = name;
    this.nc = session.api.connection;
    this.session = session;
    this.repository = repository;
  }

  async create(config: Readonly<Record<string, unknown>> = {}): Promise<this> {
    const replicas = this.nc.info?.cluster ? 3 : 1;
    await createStream(this.nc, { name: this.name, subjects: [`${this.name}.>`], ...config }, { replicas });
    return this;
  }

  async createAgain(config: Readonly<Record<string, unknown>> = {}): Promise<void> {
    await this.session.api.deleteStream(this.name);
    await this.create(config);
  }

  /** Publishes to "a" and "b" in turns. */
  async publish(count: number): Promise<string[]> {
    const texts = Array.from({ length: count }, () => `m${++this.#count}`);
    await publishAll(
      this.nc,
      texts.map((payload, at) => ({ subject: `${this.name}.${"ab"[at % 2]}`, payload })),
    );
    return texts;
  }

  /** The messages of `keepPublishing` that got no answer. The stream may or may not have stored them. */
  readonly unanswered = new Set<string>();

  /** Publishes without a pause until it is stopped, and then returns the acknowledgements in their order. */
  keepPublishing(pauseMs = 2): () => Promise<{ readonly text: string; readonly seq: number }[]> {
    const acknowledged: { readonly text: string; readonly seq: number }[] = [];
    let isStopped = false;
    const running = (async () => {
      for (let tries = 0; !isStopped && tries < 200_000; tries++) {
        const text = `m${++this.#count}`;
        const answer = await this.nc.request(`${this.name}.a`, text, { timeout: 2_000 }).catch(() => undefined);
        const { seq, error } = answer?.json<{ seq?: number; error?: unknown }>() ?? {};
        if (seq && !error) acknowledged.push({ text, seq });
        if (answer === undefined) this.unanswered.add(text);
        await sleep(pauseMs);
      }
    })();
    return async () => {
      isStopped = true;
      await running;
      return acknowledged;
    };
  }

  /** Asks the server for each message. */
  async stored(): Promise<Stored[]> {
    type Answer = { readonly message?: { readonly seq: number; readonly time: string; readonly data?: string } };
    const found: Stored[] = [];
    for (let seq = 1; ;) {
      const asked = JSON.stringify({ seq, next_by_subj: ">" });
      const { message } = (
        await this.nc.request(`$JS.API.STREAM.MSG.GET.${this.name}`, asked, { timeout: 30_000 })
      ).json<Answer>();
      if (!message) return found;
      found.push({ seq: message.seq, time: message.time, text: Buffer.from(message.data ?? "", "base64").toString() });
      seq = message.seq + 1;
    }
  }

  async texts(): Promise<string[]> {
    return (await this.stored()).map(({ text }) => text);
  }

  /** Fetches and acknowledges so many messages. */
  async consume(consumer: string, count: number): Promise<string[]> {
    const deliveries = await fetchMessages(this.nc, this.name, consumer, count);
    await answer(this.nc, deliveries);
    return deliveries.map(({ payload }) => Buffer.from(payload).toString());
  }

  /** The same for all that the consumer has to get, which must be so many. */
  async consumeAll(consumer: string, count: number): Promise<string[]> {
    const texts = await this.consume(consumer, count);
    // A replica that knows no leader may answer first.
    const { num_pending, num_ack_pending } = await eventually(() =>
      jsRequest<ConsumerInfo>(this.nc, `CONSUMER.INFO.${this.name}.${consumer}`),
    );
    assert.deepEqual([num_pending, num_ack_pending], [0, 0], `what is left for ${consumer}`);
    return texts;
  }

  async backUp(): Promise<void> {
    const { results } = await backupToRepository(this.repository, this.session, { tool: "test", streams: [this.name] });
    for (const result of results) if (result.status === "failed") throw result.error;
  }

  async accidents(): Promise<readonly FoundAccident[]> {
    return await (await Accidents.open(this.repository, this.session)).of((await this.#latest()).entry);
  }

  /** Merges the backups from before the last accident. */
  async undo(options: Partial<RestoreStreamsOptions> = {}): Promise<StreamRestoreResult> {
    const [last] = await this.accidents();
    return await this.#merge(last?.states ?? [await this.#latest()], options);
  }

  /** As `relight restore latest --if-exists merge`. */
  async mergeLatest(options: Partial<RestoreStreamsOptions> = {}): Promise<StreamRestoreResult> {
    return await this.#merge(await withLosses(this.repository, this.session, [await this.#latest()]), options);
  }

  async #latest(): Promise<StreamState> {
    return (
      (await selectStreams(this.repository, { snapshot: "latest", streams: [this.name], withSafety: true }))[0] ??
      assert.fail()
    );
  }

  async #merge(states: readonly StreamState[], options: Partial<RestoreStreamsOptions>): Promise<StreamRestoreResult> {
    const { repository } = this;
    const sources = repositorySources(repository, states);
    const [result] = await restoreStreams(this.session, {
      sources,
      repository,
      ifExists: "merge",
      tool: "test",
      ...options,
    });
    return result ?? assert.fail();
  }
}

/** What a merge that was carried out says of itself. */
export function mergeOf(result: StreamRestoreResult): MergePlan {
  if ("error" in result) throw result.error;
  assert.equal(result.status, "restored");
  return result.plan.merge ?? assert.fail();
}
