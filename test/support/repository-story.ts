import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { identityToRecipient } from "age-encryption";
import {
  backupToRepository,
  type RepositoryBackup,
  type RepositoryBackupOptions,
} from "../../src/backup/repository/backup-to-repository.ts";
import type { LocalServerOptions } from "../../src/drill/servers/local-server.ts";
import { newKeyPair } from "../../src/repository/packs/keys.ts";
import { Repository } from "../../src/repository/repository.ts";
import { forgetSnapshots } from "../../src/repository/retention/forget.ts";
import { pruneRepository } from "../../src/repository/retention/prune.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import type { Store } from "../../src/repository/store/store.ts";
import { RepositorySource } from "../../src/source/repository-source.ts";
import { type StreamSelection, selectStreams } from "../../src/source/select-streams.ts";
import { type RestoreStreamsOptions, restoreStreams } from "./flat-restores.ts";
import { readStream, type StreamContents } from "./read-stream.ts";
import { StoryServer } from "./story-server.ts";

const tool = "relight test";

/** A server and a repository for tests. */
export class RepositoryStory implements AsyncDisposable {
  readonly server: StoryServer;
  readonly store: DiskStore;
  readonly repository: Repository;
  readonly #identity: string;

  private constructor(server: StoryServer, repository: Repository, identity: string) {
    this.server = server;
    // Tests plant damage through it, so it has to delete.
    this.store = repository.deleting as DiskStore;
    this.repository = repository;
    this.#identity = identity;
  }

  static async start(
    version: string,
    { encrypted = true, ...options }: { readonly encrypted?: boolean } & LocalServerOptions = {},
  ): Promise<RepositoryStory> {
    const server = await StoryServer.start(version, options);
    // Keys, because deriving them from a password takes long at every opening.
    const { identity, recipient } = await newKeyPair();
    const store = new DiskStore(server.path("repository"));
    const repository = await Repository.init(store, encrypted ? { recipients: [recipient] } : undefined);
    return new RepositoryStory(server, repository, identity as string);
  }

  /** Who can open the repository. */
  async holder(): Promise<{ readonly recipients: readonly string[] }> {
    return { recipients: [await identityToRecipient(this.#identity)] };
  }

  /** Makes another repository, with the same key. */
  async init(store: Store): Promise<Repository> {
    return await Repository.init(store, await this.holder());
  }

  /** Opens the repository again, like another process. */
  open(store: Store = this.store): Promise<Repository> {
    return Repository.open(store, { identities: [this.#identity] });
  }

  /** Opens the repository with a new key that cannot read messages. */
  async openWriteOnly(repository = this.repository): Promise<Repository> {
    const { identity, recipient } = await newKeyPair();
    await repository.keyRing.add({ recipients: [recipient] }, { messages: false });
    return await Repository.open(repository.store, { identities: [identity as string] });
  }

  async publish(stream: string, count: number): Promise<void> {
    const { api } = this.server.session;
    const wanted = (await api.streamInfo(stream)).state.last_seq + count;
    for (let index = 0; index < count; index++)
      this.server.nc.publish(`${stream}.${index % 7}`, `${index} of ${count}`);
    while ((await api.streamInfo(stream)).state.last_seq < wanted) await sleep(5);
  }

  async backUp(
    repository = this.repository,
    options: Partial<RepositoryBackupOptions> = {},
  ): Promise<RepositoryBackup> {
    const backup = await backupToRepository(repository, this.server.session, { tool, allowEmpty: true, ...options });
    for (const result of backup.results) if (result.status === "failed") throw result.error;
    return backup;
  }

  /** Deletes everything that the rules allow to delete. */
  async forgetAll(): Promise<void> {
    await forgetSnapshots(this.repository, { last: 1 });
    for (let step = 0; step < 2; step++) await pruneRepository(this.repository, { graceMs: 0 });
  }

  /** A time between what was stored already and what comes next. Times have whole milliseconds. */
  async moment(): Promise<string> {
    const next = Date.now() + 1;
    while (Date.now() <= next) await sleep(1);
    return new Date(next).toISOString();
  }

  /** Restores the stream from the repository under another name, reads it, and deletes it again. */
  async restored(selection: Partial<StreamSelection>, repository = this.repository): Promise<StreamContents> {
    await this.restore(selection, { as: "RESTORED" }, repository);
    const contents = await readStream(this.server.nc, "RESTORED");
    await this.server.session.api.deleteStream("RESTORED");
    return contents;
  }

  async restore(
    selection: Partial<StreamSelection>,
    chosen: Partial<RestoreStreamsOptions> = {},
    repository = this.repository,
  ): Promise<void> {
    const [state = assert.fail("nothing to restore")] = await selectStreams(repository, {
      snapshot: "latest",
      streams: [],
      ...selection,
    });
    const sources = [new RepositorySource(repository, state)];
    const safetyDirectory = this.server.path("safety");
    const [result] = await restoreStreams(this.server.session, {
      sources,
      ifExists: "fail",
      safetyDirectory,
      ...chosen,
      tool,
    });
    assert.equal(result?.status, "restored", result && "error" in result ? String(result.error) : "");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.server[Symbol.asyncDispose]();
  }
}
