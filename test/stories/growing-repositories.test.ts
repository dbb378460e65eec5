import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fillStream } from "../support/fill.ts";
import { assertRestores, cutIntoSegments, lastBackup, pagesIn } from "../support/grown-repository.ts";
import { readStream } from "../support/read-stream.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { createStream } from "../support/stream-setup.ts";

describe("a stream that grows", () => {
  it("RP-90, RP-92: is merged and indexed with a write-only key, and restores after all older backups are pruned", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc } = story.server;
    await createStream(nc, { name: "S", subjects: ["S.>"] });
    await fillStream(nc, "S", { messages: 100, size: 11_000, kind: "json", subjects: ["S.old"] });
    await story.backUp();
    await cutIntoSegments(story.repository, "S");
    const writer = await story.openWriteOnly();
    for (let seed = 0; seed < 9; seed++) {
      await fillStream(nc, "S", { messages: 4, size: 10_000, kind: "random", subjects: ["S.new"], seed });
      await story.backUp(writer);
    }
    const { record } = await lastBackup(story.repository, "S");
    // The old messages, eight merged backups, and the last one.
    assert.equal(new Set(record.segments.map(({ pack }) => pack)).size, 3);
    assert.equal(pagesIn(record).length, 2);
    await story.forgetAll();
    await assertRestores(story, await readStream(nc, "S"), {}, await story.open());
  });
});
