import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { backupAccount } from "../../src/backup/account/backup-account.ts";
import { importBackups } from "../../src/backup/import/import-backups.ts";
import { backupToRepository } from "../../src/backup/repository/backup-to-repository.ts";
import { copySnapshots } from "../../src/maintenance/copy/copy-snapshots.ts";
import { releaseStream } from "../../src/maintenance/release/release-stream.ts";
import { newKeyPair } from "../../src/repository/packs/keys.ts";
import type { Repository } from "../../src/repository/repository.ts";
import { forgetSnapshots } from "../../src/repository/retention/forget.ts";
import { pruneRepository } from "../../src/repository/retention/prune.ts";
import { verifyRepository } from "../../src/repository/verify/verify-repository.ts";
import { type CrashEnd, CrashingStore } from "../support/crashing-store.ts";
import { MemoryStore } from "../support/memory-store.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { createStream } from "../support/stream-setup.ts";
import { testedCases } from "../support/tested-versions.ts";

const tool = "relight test";
const ends = testedCases<CrashEnd>(["half"], "nothing", "no bytes");

interface Command {
  /** What it starts from. */
  readonly from: MemoryStore;
  readonly run: (repository: Repository) => Promise<unknown>;
  /** Snapshots that it deletes on purpose. */
  readonly forgets?: boolean;
}

describe("a repository whose host crashes at any write of a command", () => {
  it("RP-50: after a crash during an upload the next run succeeds, whatever is left of the last object, and all earlier snapshots are whole", async (context) => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    for (const name of ["S", "GONE"]) {
      await createStream(nc, { name, subjects: [`${name}.>`] });
      await story.publish(name, 20);
    }
    const store = new MemoryStore();
    const repository = await story.init(store);
    /** Messages of S, by snapshot. */
    const messages = new Map([[(await story.backUp(repository)).snapshot.id, 20]]);
    const early = new MemoryStore(store);
    await backupAccount(session, { directory: story.server.path("backup"), tool });
    await session.api.deleteStream("GONE");
    for (const count of [40, 60, 80]) {
      await story.publish("S", 20);
      messages.set((await story.backUp(repository)).snapshot.id, count);
    }
    const full = new MemoryStore(store);
    // What is pruned was noted before.
    await forgetSnapshots(repository, { last: 1 });
    await pruneRepository(repository, { graceMs: 0 });
    const noted = new MemoryStore(store);
    const target = new MemoryStore();
    await copySnapshots(await story.open(early), await story.init(target), { tool });
    await story.publish("S", 20);

    const backUp = async (one: Repository): Promise<void> => {
      const { results } = await backupToRepository(one, session, { tool });
      for (const result of results) if (result.status === "failed") throw result.error;
    };
    const keyed = new MemoryStore(full);
    const { recipient } = await newKeyPair();
    await (await story.open(keyed)).keyRing.add({ recipients: [recipient] });
    const holder = await story.holder();
    const source = await story.open(full);
    const commands: Readonly<Record<string, Command>> = {
      backup: { from: full, run: backUp },
      forget: { from: full, run: (one) => forgetSnapshots(one, { last: 1 }), forgets: true },
      prune: { from: noted, run: (one) => pruneRepository(one, { graceMs: 0 }) },
      copy: { from: target, run: (one) => copySnapshots(source, one, { tool, noteAfterBytes: 1 }) },
      import: { from: early, run: (one) => importBackups(one, [story.server.path("backup")], { tool }) },
      release: { from: full, run: (one) => releaseStream(one, "GONE", { tool }) },
      "key rotate": { from: keyed, run: (one) => one.keyRing.rotate(holder) },
    };
    for (const [name, { from, run, forgets = false }] of Object.entries(commands)) {
      const before = forgets ? [] : (await (await story.open(from)).snapshots()).map(({ id }) => id);
      let crashes = 0;
      let healed = await story.open(from);
      const failures: string[] = [];
      for (const end of ends) {
        for (let at = 0; ; at++) {
          const crashed = new MemoryStore(from);
          const crashing = new CrashingStore(crashed, at, end);
          await run(await story.open(crashing.store)).catch(() => {});
          if (!crashing.hasCrashed) break;
          crashes++;
          try {
            await run(await story.open(crashed));
            healed = await story.open(crashed);
            const ids = new Set((await healed.snapshots()).map(({ id }) => id));
            assert.deepEqual(
              before.filter((id) => !ids.has(id)),
              [],
              "snapshots are missing",
            );
            assert.deepEqual((await verifyRepository(healed, { share: 1 })).damages, []);
          } catch (error) {
            failures.push(`write ${at}, ${end} is left: ${error}`);
          }
        }
      }
      context.diagnostic(`${name}: ${crashes - failures.length} of ${crashes}`);
      assert.deepEqual(failures, [], name);
      assert.ok(crashes >= 2 * ends.length, `${name} writes only ${crashes / ends.length} times`);
      for (const snapshot of before.slice(0, 1)) {
        const restored = await story.restored({ snapshot, streams: ["S"] }, healed);
        assert.equal(restored.messages.length, messages.get(snapshot));
      }
    }
  });
});
