import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import type { RepositoryBackup, RepositoryBackupOptions } from "../../src/backup/repository/backup-to-repository.ts";
import { newKeyPair } from "../../src/repository/packs/keys.ts";
import { Repository } from "../../src/repository/repository.ts";
import { forgetSnapshots } from "../../src/repository/retention/forget.ts";
import { pruneRepository } from "../../src/repository/retention/prune.ts";
import type { Store } from "../../src/repository/store/store.ts";
import { verifyRepository } from "../../src/repository/verify/verify-repository.ts";
import { objectsWith } from "./decrypt-everything.ts";
import { MemoryStore } from "./memory-store.ts";
import { publishAll } from "./publish.ts";
import { readStream } from "./read-stream.ts";
import { RepositoryStory } from "./repository-story.ts";
import { createStream } from "./stream-setup.ts";

/** Repositories in memory whose clock a test moves, and a look at all that they hold. */
export class ErasureStory implements AsyncDisposable {
  readonly story: RepositoryStory;
  repository!: Repository;
  readonly #key: { readonly identity: string; readonly recipient: string };
  #aheadMs = 0;

  private constructor(story: RepositoryStory, key: { readonly identity: string; readonly recipient: string }) {
    this.story = story;
    this.#key = key;
  }

  static async start(version: string): Promise<ErasureStory> {
    const { identity = "", recipient } = await newKeyPair();
    const erasure = new ErasureStory(await RepositoryStory.start(version), { identity, recipient });
    erasure.repository = await erasure.newRepository();
    return erasure;
  }

  newRepository(): Promise<Repository> {
    const memory = new MemoryStore();
    const written = new Map<string, Date>();
    const now = (): Date => new Date(Date.now() + this.#aheadMs);
    const store: Store = {
      address: memory.address,
      list: async (prefix) =>
        (await memory.list(prefix)).map((one) => ({ ...one, modified: written.get(one.name) ?? now() })),
      get: (name, range) => memory.get(name, range),
      put: (name, bytes) => memory.put(name, bytes).then(() => void written.set(name, now())),
      delete: (name) => memory.delete(name),
      now: async () => now(),
    };
    return Repository.init(store, { recipients: [this.#key.recipient] });
  }

  /** Moves the clock of all stores. */
  wait(hours: number): void {
    this.#aheadMs += hours * 3_600_000;
  }

  /** Creates a stream. Its messages do not compress, and the one in the middle has the text, if there is one. */
  async fill(name: string, { messages = 40, size = 1024, text = "", config = {} } = {}): Promise<number> {
    await createStream(this.story.server.nc, { name, subjects: [`${name}.>`], ...config });
    return await this.publish(name, { messages, size, text });
  }

  /** Returns the sequence of the message in the middle. */
  async publish(name: string, { messages = 40, size = 1024, text = "" } = {}): Promise<number> {
    const middle = messages >> 1;
    const outgoing = Array.from({ length: messages }, (_, index) =>
      text && index === middle
        ? { subject: `${name}.${text}`, payload: text }
        : { subject: `${name}.${index}`, payload: randomBytes(size) },
    );
    return (await publishAll(this.story.server.nc, outgoing))[middle]?.seq ?? 0;
  }

  async erase(stream: string, seq: number): Promise<void> {
    await this.story.server.session.api.request(`STREAM.MSG.DELETE.${stream}`, { seq });
  }

  backUp(options: Partial<RepositoryBackupOptions> = {}, repository = this.repository): Promise<RepositoryBackup> {
    return this.story.backUp(repository, options);
  }

  /** Keeps only the newest snapshot, as far as the rules allow. A policy would keep all that is dated in the future. */
  async forgetOlder(repository = this.repository): Promise<void> {
    await forgetSnapshots(repository, { only: (await repository.snapshots()).slice(0, -1).map(({ id }) => id) });
    for (let step = 0; step < 2; step++) await pruneRepository(repository, { graceMs: 0 });
  }

  /** Removes all but the newest backup of some streams, and frees the space. */
  async forgetOlderOf(streams: readonly string[], repository = this.repository): Promise<void> {
    const only = (await repository.snapshots()).slice(0, -1).map(({ id }) => id);
    await forgetSnapshots(repository, { only, streams });
    for (let step = 0; step < 2; step++) await pruneRepository(repository, { graceMs: 0 });
  }

  async holds(text: string, repository = this.repository): Promise<boolean> {
    return (await objectsWith(repository.store, this.#key.identity, text)).length > 0;
  }

  /** Fails unless every object is whole, and these streams restore as the server has them. */
  async assertRestores(streams: readonly string[], repository = this.repository): Promise<void> {
    assert.deepEqual((await verifyRepository(repository, { share: 1 })).damages, []);
    const snapshot = (await repository.snapshots()).at(-1)?.id ?? "";
    for (const stream of streams) {
      const restored = await this.story.restored({ snapshot, streams: [stream] }, repository);
      assert.deepEqual(restored.messages, (await readStream(this.story.server.nc, stream)).messages);
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.story[Symbol.asyncDispose]();
  }
}
