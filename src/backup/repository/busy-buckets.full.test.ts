import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";

describe("a bucket whose keys are overwritten while it is backed up", () => {
  it("RP-43: has a value of every key in each backup", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc } = story.server;
    await createStream(nc, { name: "KV_B", subjects: ["KV_B.>"], max_msgs_per_subject: 1 });
    const keys = 40;
    for (let key = 0; key < keys; key++) nc.publish(`KV_B.${key}`, "first");
    await nc.request("KV_B.0", "all are stored", { timeout: 60_000 });
    const busy = { writes: true };
    const writing = (async () => {
      while (busy.writes) {
        nc.publish(`KV_B.${Math.floor(Math.random() * keys)}`, String(Math.random()));
        nc.publish("KV_B.0", "a key that never rests");
        await setImmediate();
      }
    })();
    const alarms: unknown[] = [];
    const ids: string[] = [];
    for (let run = 0; run < 5; run++) {
      const { id, unexpected } = (await story.backUp()).snapshot;
      ids.push(id);
      alarms.push(...unexpected);
    }
    busy.writes = false;
    await writing;
    assert.deepEqual(alarms, []);
    for (const snapshot of ids) {
      const { messages } = await story.restored({ snapshot });
      const subjects = Array.from({ length: messages.length }, (_, row) => messages.at(row).subject);
      assert.deepEqual([messages.length, new Set(subjects).size], [keys, keys]);
    }
  });
});
