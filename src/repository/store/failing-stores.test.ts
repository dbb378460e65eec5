import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fillStream } from "../../../test/support/fill.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { isLong, widens } from "../../../test/support/tested-versions.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { backupToRepository } from "../../backup/repository/backup-to-repository.ts";
import { isRelightError, RelightError } from "../../errors.ts";
import type { Store } from "./store.ts";

/** The first two packs are stored only after `stall`. */
function stallingStore(store: Store, stall: () => Promise<void>): Store {
  let stalls = 0;
  return watchedStore(store, async ({ kind, name }, work) => {
    if (kind === "put" && name.startsWith("packs/") && stalls++ < 2) await stall();
    return await work();
  });
}

describe("a backup to an unreliable store", () => {
  it("continues after the store stalls for 30 s", {
    skip: !isLong && "takes a minute: npm run test:full",
  }, async () => {
    await using story = await RepositoryStory.start("2.15");
    await story.server.fill("S", 1);
    await story.backUp();
    // This exceeds the write buffers, so reading the stream has to wait too.
    const more = { messages: 100 * 64, size: 16 * 1024, kind: "random", subjects: ["S.0"] } as const;
    await fillStream(story.server.nc, "S", more);
    const store = stallingStore(story.store, () => sleep(30_000));
    const { results, snapshot } = await story.backUp(await story.open(store));
    assert.deepEqual(
      results.map((one) => one.status === "stored" && one.how),
      ["continued"],
    );
    assert.deepEqual(snapshot.unexpected, []);
    assert.equal((await story.restored({})).messages.length, 101 * 64);
  });

  it("receives the server's whole snapshot while the store stalls", widens, async () => {
    await using story = await RepositoryStory.start("2.15");
    // No consumer may read a work queue. This one is larger than the write buffers.
    await story.server.fill("QUEUE", 64, { retention: "workqueue" });
    const isOver = new Promise<void>((resolve) => {
      const subject = "$JS.EVENT.ADVISORY.STREAM.SNAPSHOT_COMPLETE.QUEUE";
      story.server.nc.subscribe(subject, { max: 1, callback: () => resolve() });
    });
    await story.backUp(await story.open(stallingStore(story.store, () => isOver)));
    assert.equal((await story.restored({})).messages.length, 64 * 64);
  });

  it("ends with the store's error if the store fails midway, and the next backup succeeds", async () => {
    await using story = await RepositoryStory.start("2.15");
    const streams = ["A", "B", "C", "D", "E", "F"];
    for (const name of streams) {
      await createStream(story.server.nc, { name, subjects: [`${name}.>`] });
      await story.publish(name, 10);
    }
    await story.backUp();
    for (const name of streams) await story.publish(name, 10);
    let failures = 0;
    // The store fails permanently from request `at` on. Each run makes more requests, because it reads the notes of
    // earlier runs.
    for (let at = 0, hasEnded = false; !hasEnded; at = Math.ceil(1.4 * at) + 1) {
      let requests = 0;
      const store = watchedStore(story.store, async (_, work) => {
        if (requests++ >= at) throw new RelightError("STORE_FAILED", "it is gone");
        return await work();
      });
      try {
        const repository = await story.open(store);
        await backupToRepository(repository, story.server.session, { tool: "relight test" });
        hasEnded = true;
      } catch (error) {
        assert.ok(isRelightError(error, "STORE_FAILED"), String(error));
        failures++;
      }
    }
    assert.ok(failures > 4, `${failures} failures`);
    await story.backUp();
    for (const name of streams) assert.equal((await story.restored({ streams: [name] })).messages.length, 20);
  });
});
