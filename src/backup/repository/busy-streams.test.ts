import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { readStream } from "../../../test/support/read-stream.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";

describe("a stream that is written to while it is backed up", () => {
  it("RP-44: has every message from before each backup's recorded time", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc } = story.server;
    // The first backup reads the large one from a snapshot.
    await story.server.fill("LARGE", 8);
    await createStream(nc, { name: "SMALL", subjects: ["SMALL.>"] });
    const busy = { writes: true };
    const writing = (async () => {
      while (busy.writes) {
        for (const stream of ["LARGE", "SMALL"]) nc.publish(`${stream}.new`, "");
        await sleep(1);
      }
    })();
    const runs = [await story.backUp(), await story.backUp(), await story.backUp()];
    busy.writes = false;
    await writing;
    await nc.flush();
    for (const stream of ["LARGE", "SMALL"]) {
      const { messages } = await readStream(nc, stream);
      const all = Array.from({ length: messages.length }, (_, row) => messages.at(row));
      for (const { results } of runs) {
        const result = results.find((one) => one.stream === stream);
        assert.ok(result?.status === "stored");
        const { takenAt, lastSequence } = result.entry;
        const before = all.findLast(({ time }) => Number(time / 1_000_000n) < Date.parse(takenAt))?.sequence ?? 0;
        assert.ok(lastSequence >= before, `${stream}: it ends at ${lastSequence}, and ${before} is from before`);
      }
    }
  });
});
