import assert from "node:assert/strict";
import type { Repository } from "../../src/repository/repository.ts";
import { type PruneOptions, type PruneResult, pruneRepository } from "../../src/repository/retention/prune.ts";
import type { Store } from "../../src/repository/store/store.ts";
import { verifyRepository } from "../../src/repository/verify/verify-repository.ts";
import { ErasureStory } from "./erasure-story.ts";
import { MemoryStore } from "./memory-store.ts";
import { readStream, type StreamContents } from "./read-stream.ts";

/** The text of a message of LOGS that only the first backup has. */
export const oldLogLine = "the-oldest-log-line";

/** Three backups of a ledger that grows and a log that rolls. Each run has put both into one pack. */
export class SharedPacksStory implements AsyncDisposable {
  readonly erasure: ErasureStory;
  /** By snapshot id, what the server had of LEDGER. */
  readonly ledgers = new Map<string, StreamContents["messages"]>();

  private constructor(erasure: ErasureStory) {
    this.erasure = erasure;
  }

  static async start(): Promise<SharedPacksStory> {
    const story = new SharedPacksStory(await ErasureStory.start("2.15"));
    const { erasure } = story;
    await erasure.fill("LOGS", { messages: 100, size: 2048, text: oldLogLine, config: { max_msgs: 100 } });
    await erasure.fill("LEDGER", { messages: 70 });
    await story.backUp();
    for (let run = 0; run < 2; run++) {
      await erasure.publish("LOGS", { messages: 100, size: 2048 });
      await erasure.publish("LEDGER", { messages: 70 });
      await story.backUp();
    }
    return story;
  }

  async backUp(): Promise<void> {
    const { snapshot } = await this.erasure.backUp();
    this.ledgers.set(snapshot.id, (await readStream(this.erasure.story.server.nc, "LEDGER")).messages);
  }

  /** An independent repository with the same objects. */
  async clone(): Promise<{ readonly store: Store; readonly repository: Repository }> {
    const { repository } = this.erasure;
    const store = new MemoryStore();
    for (const { name } of await repository.store.list("")) await store.put(name, await repository.store.get(name));
    return { store, repository: repository.through(store) };
  }

  /** Fails unless each snapshot restores LEDGER as the server had it, and the newest one both streams. */
  async assertRestores(repository: Repository): Promise<void> {
    for (const [snapshot, messages] of this.ledgers) {
      const restored = await this.erasure.story.restored({ snapshot, streams: ["LEDGER"] }, repository);
      assert.deepEqual(restored.messages, messages);
    }
    await this.erasure.assertRestores(["LOGS", "LEDGER"], repository);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.erasure[Symbol.asyncDispose]();
  }
}

/** Runs both steps of a prune, and returns the result of the second. */
export async function pruneTwice(repository: Repository, options: PruneOptions = {}): Promise<PruneResult> {
  await pruneRepository(repository, { graceMs: 0, ...options });
  return await pruneRepository(repository, { graceMs: 0, ...options });
}

export const packBytes = async (store: Pick<Store, "list">): Promise<number> =>
  (await store.list("packs/")).reduce((sum, { bytes }) => sum + bytes, 0);

/** Reads every message of every kept backup. */
export async function assertIntact(repository: Repository, message?: string): Promise<void> {
  assert.deepEqual((await verifyRepository(repository, { share: 1 })).damages, [], message);
}
