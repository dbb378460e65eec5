import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../../test/support/eventually.ts";
import { Following, stateOf } from "../../../test/support/following.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { RelightError } from "../../errors.ts";
import { verifyRepository } from "../../repository/verify/verify-repository.ts";

describe("a store that takes nothing", () => {
  it("FO-8: costs bounded memory, and the follower catches up; lost answers leave no second object", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    await createStream(nc, { name: "S", subjects: ["S"] });
    let isDown = false;
    const answered = new Set<string>();
    const store = watchedStore(story.store, async ({ kind, name }, work) => {
      if (kind !== "put" || !name.startsWith("logs/")) return await work();
      if (isDown) throw new RelightError("STORE_FAILED", "down");
      const result = await work();
      if (answered.has(name)) return result;
      answered.add(name);
      throw new RelightError("STORE_FAILED", "no answer");
    });
    await using following = await Following.start(story.repository.through(store), session);
    await publishAll(nc, [{ subject: "S" }]);
    await following.caughtUp("S");
    isDown = true;
    const payload = new Uint8Array(64 * 1024);
    await publishAll(
      nc,
      Array.from({ length: 2_400 }, () => ({ subject: "S", payload })),
    );
    await eventually(() => assert.ok(following.follower.heldBytes >= 24 * 2 ** 20));
    await sleep(3_000);
    assert.ok(following.follower.heldBytes < 50 * 2 ** 20, `${following.follower.heldBytes} bytes are held`);
    assert.equal((await stateOf(story.repository, "S")).entry.messages, 1);
    isDown = false;
    await following.caughtUp("S");
    await eventually(() => assert.equal(following.follower.heldBytes, 0));
    const { damages, messages } = await verifyRepository(story.repository, { share: 1 });
    assert.deepEqual({ damages, messages }, { damages: [], messages: 2_401 });
  });

  it("FO-8: streams that fill the memory together, and none of which fills a segment, catch up", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { nc, session } = story.server;
    const names = Array.from({ length: 24 }, (_, index) => `S${index}`);
    for (const name of names) await createStream(nc, { name, subjects: [name], retention: "workqueue" });
    const following = new Following(story.repository, session);
    await following.snapshot();
    const payload = new Uint8Array(600_000);
    for (const subject of names) await publishAll(nc, [...Array(3).fill({ subject, payload })]);
    await using _running = following.run();
    for (const name of names) await following.caughtUp(name);
  });
});
