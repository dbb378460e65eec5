import assert from "node:assert/strict";
import { copiedMessages } from "../../src/archive/read/message-source.ts";
import { Follower } from "../../src/backup/follow/follower.ts";
import type { FollowEvent, FollowerOptions } from "../../src/backup/follow/follower-options.ts";
import { backupToRepository, type RepositoryBackup } from "../../src/backup/repository/backup-to-repository.ts";
import { nameAccounts } from "../../src/backup/repository/named-accounts.ts";
import type { Session } from "../../src/jetstream/session.ts";
import type { Repository } from "../../src/repository/repository.ts";
import type { StreamState } from "../../src/source/choose-state.ts";
import { streamSource } from "../../src/source/repository-source.ts";
import { selectStreams } from "../../src/source/select-streams.ts";
import { eventually } from "./eventually.ts";

type Chosen = Pick<FollowerOptions, "expectPurges" | "onConfirmed">;

/** A follower whose snapshots the test makes. */
export class Following implements AsyncDisposable {
  readonly events: FollowEvent[] = [];
  readonly follower: Follower;
  readonly #repository: Repository;
  readonly #session: Session;
  readonly #stop = new AbortController();
  #running: Promise<unknown> | undefined;

  constructor(repository: Repository, session: Session, options: Chosen = {}) {
    this.#repository = repository;
    this.#session = session;
    this.follower = new Follower(repository, {
      ...options,
      isWanted: () => true,
      onEvent: (event) => this.events.push(event),
    });
  }

  static async start(repository: Repository, session: Session, options?: Chosen): Promise<Following> {
    return (await Following.prepare(repository, session, options)).run();
  }

  /** Until `run`, it only reads the streams in which messages replace each other, and stores nothing of that. */
  static async prepare(repository: Repository, session: Session, options?: Chosen): Promise<Following> {
    const following = new Following(repository, session, options);
    await following.snapshot();
    return following;
  }

  run(): this {
    this.#running = this.follower.run(this.#stop.signal);
    return this;
  }

  async snapshot(): Promise<RepositoryBackup> {
    const began = performance.now();
    const named = await nameAccounts([this.#session]);
    await this.follower.prepare(named, []);
    const options = { tool: "test", allowEmpty: true, giveWay: this.follower.giveWay };
    const backup = await backupToRepository(this.#repository, this.#session, options);
    await this.follower.learn(backup, named, began);
    return backup;
  }

  /** Waits until the repository has the stream as the server has it. */
  async caughtUp(stream: string): Promise<void> {
    await eventually(async () => {
      const { state } = await this.#session.api.streamInfo(stream);
      const { entry } = await stateOf(this.#repository, stream);
      assert.deepEqual([entry.lastSequence, entry.messages], [state.last_seq, state.messages]);
    }, 100);
  }

  /** Waits until the stream's chain has ended, and returns why. */
  async interrupted(stream: string): Promise<string> {
    await eventually(() => assert.ok(this.follower.waiting.some(({ key }) => key.endsWith(`/${stream}`))));
    const event = this.events.findLast((one) => one.kind === "interrupted" && one.stream === stream);
    return event?.kind === "interrupted" ? event.reason : "";
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

export async function stateOf(repository: Repository, stream: string, at?: Date): Promise<StreamState> {
  const [state] = await selectStreams(repository, { snapshot: "latest", at, streams: [stream] });
  return state as StreamState;
}

export interface Moment {
  /** "<sequence> <subject> <payload>" of each message. */
  readonly messages: readonly string[];
  readonly warnings: readonly string[];
}

/** A stream as the repository has it at a time, or last. */
export async function momentOf(repository: Repository, stream: string, at?: Date): Promise<Moment> {
  const source = await streamSource(repository, await stateOf(repository, stream, at));
  const messages = (await Array.fromAsync(copiedMessages(source.read))).flat();
  return {
    messages: messages.map(({ sequence, subject, payload }) => `${sequence} ${subject} ${Buffer.from(payload)}`),
    warnings: source.warnings,
  };
}

/** The last value of each key in the messages of a bucket. Fails if a key has more than `history`. */
export function valuesIn({ messages }: Moment, history = 1): Record<string, string> {
  const byKey = Map.groupBy(messages, (one) => one.split(" ")[1]?.split(".").at(-1) ?? "");
  for (const [key, own] of byKey) assert.ok(own.length <= history, `${key} has ${own.length} values`);
  return Object.fromEntries([...byKey].map(([key, own]) => [key, own.at(-1)?.split(" ")[2] ?? ""]));
}
