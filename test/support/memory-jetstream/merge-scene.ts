import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { backupToRepository } from "../../../src/backup/repository/backup-to-repository.ts";
import { RelightError } from "../../../src/errors.ts";
import type { StreamConfig } from "../../../src/jetstream/api-types.ts";
import { newestEntries } from "../../../src/repository/log/latest-followed.ts";
import { lossesToCarry } from "../../../src/repository/losses/loss-status.ts";
import { Repository } from "../../../src/repository/repository.ts";
import { type RestoreRecord, readRestores, restoresSince } from "../../../src/repository/restores/restore-records.ts";
import type { StreamEntry } from "../../../src/repository/snapshots/snapshot.ts";
import { changedStore } from "../../../src/repository/store/guarded-store.ts";
import { type BackupRequest, chooseBackups } from "../../../src/restore/choose/choose-backups.ts";
import { awaitWorkers } from "../../../src/restore/job/await-workers.ts";
import type { Choices } from "../../../src/restore/plan/choices.ts";
import {
  type RestoreStreamsOptions,
  restoreWithoutWaiting,
  type StreamRestoreResult,
} from "../../../src/restore/restore-streams.ts";
import { RepositorySource, repositorySources } from "../../../src/source/repository-source.ts";
import { plainState, type StreamState } from "../../../src/source/stream-state.ts";
import { MemoryStore } from "../memory-store.ts";
import { SleeplessClock } from "../test-clock.ts";
import { MemoryJetStream } from "./memory-jetstream.ts";
import type { MemoryStream } from "./memory-stream.ts";

export interface UndoOptions extends Partial<Omit<RestoreStreamsOptions, "choices">> {
  readonly request?: Partial<BackupRequest>;
  /** Runs between planning and execution, while an operator would read the plan. */
  readonly afterPlan?: () => unknown;
}

const emptyStore = new MemoryStore();
const emptyRepository = await Repository.init(emptyStore, undefined);

/** Separates two events by more than the resolution of the stored times. */
export const letTimePass = (): Promise<void> => sleep(2);

/** One stream on a `MemoryJetStream` and a repository in memory. Backups and undos run the real code. */
export class MergeScene {
  readonly server: MemoryJetStream;
  readonly name: string;
  repository: Repository;
  /** The store denies writes to the objects whose names match. */
  deniedWrites: RegExp | undefined;
  /** The store fails to read the objects whose names match. */
  deniedReads: RegExp | undefined;
  readonly #store = new MemoryStore(emptyStore);
  #published = 0;

  constructor(config: Partial<StreamConfig> = {}, version?: string) {
    this.server = new MemoryJetStream(version);
    this.name = this.server.create({ name: "ORDERS", subjects: ["orders.>"], ...config }).config.name;
    this.repository = this.#open();
  }

  #open(): Repository {
    const store = this.#store;
    const put = async (name: string, bytes: Uint8Array): Promise<void> => {
      if (this.deniedWrites?.test(name)) throw new RelightError("STORE_DENIED", `cannot write ${name}`);
      await store.put(name, bytes);
    };
    const get: MemoryStore["get"] = async (name, range) => {
      if (this.deniedReads?.test(name)) throw new RelightError("STORE_DENIED", `cannot read ${name}`);
      return await store.get(name, range);
    };
    return emptyRepository.through(changedStore(store, { get, put }));
  }

  /** Deletes objects from the store, and opens the repository again, so that no cache has them. */
  async loseObjects(names: Iterable<string>): Promise<void> {
    for (const name of names) await this.#store.delete(name);
    this.repository = this.#open();
  }

  get stream(): MemoryStream {
    return this.server.streams.get(this.name) ?? assert.fail(`${this.name} was deleted`);
  }

  configure(settings: Partial<StreamConfig>): void {
    this.stream.config = { ...this.stream.config, ...settings };
  }

  recreate(): void {
    this.server.create(this.stream.config);
  }

  /** Publishes messages with the texts "m1", "m2" and so on, and returns the texts. */
  publish(count: number, subject = "orders.a"): string[] {
    const texts = Array.from({ length: count }, () => `m${++this.#published}`);
    for (const text of texts) this.stream.add(subject, text);
    return texts;
  }

  async backUp(): Promise<StreamEntry> {
    await letTimePass();
    const { results } = await backupToRepository(this.repository, this.server.session, { tool: "test" });
    for (const result of results) if (result.status === "failed") throw result.error;
    await letTimePass();
    return await this.lastBackup();
  }

  async lastBackup(stream = this.name): Promise<StreamEntry> {
    return (await newestEntries(this.repository)).get(`APP/${stream}`) ?? assert.fail("no backup");
  }

  source(entry: StreamEntry, state: Partial<StreamState> = {}): RepositorySource {
    return new RepositorySource(this.repository, { ...plainState(entry), ...state });
  }

  /** Runs `relight undo` on the stream. */
  async undo(choices: Partial<Choices> = {}, options: UndoOptions = {}): Promise<StreamRestoreResult> {
    const { request, afterPlan, ...overrides } = options;
    const { repository, server, name } = this;
    await letTimePass();
    const undoRequest: BackupRequest = { purpose: "undo", snapshot: "latest", streams: [name], ...request };
    const chosen = options.sources ? undefined : await chooseBackups(repository, server.session, undoRequest);
    const clock = new SleeplessClock();
    clock.time = Date.now();
    // Periodic renewals would spin on a clock whose sleeps take no time.
    clock.every = () => () => {};
    const opened = await restoreWithoutWaiting(server.session, {
      sources: repositorySources(repository, chosen?.states ?? []),
      repository,
      clock,
      tool: "test",
      choices: { ifExists: "merge", ...chosen?.choices, ...choices },
      agree: async () => {
        await afterPlan?.();
        return true;
      },
      ...overrides,
    });
    const results = await awaitWorkers(overrides, opened);
    return results.find(({ stream }) => stream === name) ?? assert.fail("no result");
  }

  restores(): Promise<readonly RestoreRecord[]> {
    return readRestores(this.repository);
  }

  /** The time of the last backup before each unresolved loss. */
  async openLosses(): Promise<readonly string[]> {
    const last = await this.lastBackup();
    return lossesToCarry(last, restoresSince(await this.restores())(last));
  }
}

/** The status of a result, or its error as "CODE: message". */
export const outcomeText = (result: StreamRestoreResult): string =>
  "error" in result ? `${result.error.code}: ${result.error.message}` : result.status;
