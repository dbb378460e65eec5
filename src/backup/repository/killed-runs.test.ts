import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fillStream } from "../../../test/support/fill.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";

class Killed extends Error {}

describe("a first backup that is killed", () => {
  it("RP-56: after 60 % of a first backup, the next run continues there", async () => {
    await using story = await RepositoryStory.start("2.15");
    await createStream(story.server.nc, { name: "S", subjects: ["S.>"] });
    await fillStream(story.server.nc, "S", { messages: 1_600, size: 64 * 1024, kind: "random", subjects: ["S.x"] });
    let stored = 0;
    const total = 1_600 * 64 * 1024;
    const dying = watchedStore(story.store, async ({ bytes }, work) => {
      if (bytes && stored > 0.6 * total) throw new Killed();
      const result = await work();
      stored += bytes?.length ?? 0;
      return result;
    });
    await assert.rejects(story.backUp(await story.open(dying), { noteEveryMs: 0 }));
    const { snapshot } = await story.backUp(await story.open());
    assert.ok(snapshot.addedBytes < 0.55 * total, `${snapshot.addedBytes} of ${total} bytes were stored again`);
    const expected = await readStream(story.server.nc, "S");
    assert.deepEqual((await story.restored({})).messages, expected.messages);
  });
});
