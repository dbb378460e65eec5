import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { headerBlock, publishOne } from "../../test/support/publish.ts";
import { readStream } from "../../test/support/read-stream.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";
import { headerFields, headerValues } from "../formats/header-block.ts";
import { parseServerVersion } from "../jetstream/server-version.ts";

/** So many messages take a server some milliseconds to store. */
const size = 999;

describe("a moment inside an atomic batch", () => {
  for (const version of testedVersions(["2.14"], "2.12", "2.15")) {
    it(`RP-41: has none of the batch, on ${version}`, async () => {
      await using story = await RepositoryStory.start(version);
      const { nc, session } = story.server;
      await createStream(nc, { name: "S", subjects: ["S.>"], allow_atomic: true });
      await story.publish("S", 3);
      const { snapshot: earlier } = await story.backUp();
      await story.moment();
      // From 2.14 on, a batch can end with a marker that is not stored.
      const hasMarker = parseServerVersion(session.api.serverVersion.text)?.minor !== 12;
      const place = (at: number): [string, string][] => [
        ["Nats-Batch-Id", "b"],
        ["Nats-Batch-Sequence", `${at}`],
      ];
      const open = hasMarker ? size : size - 1;
      for (let at = 1; at <= open; at++) nc.publish("S.b", "x".repeat(4096), { headers: headerBlock(place(at)) });
      await publishOne(nc, {
        subject: "S.b",
        headers: [...place(open + 1), ["Nats-Batch-Commit", hasMarker ? "eob" : "1"]],
      });
      const { messages } = await readStream(nc, "S", { hashOnly: false });
      const first = messages.at(3);
      const last = messages.at(size + 2);
      assert.deepEqual(headerValues(headerFields(last.headers ?? assert.fail()), "Nats-Batch-Commit"), ["1"]);
      const at = new Date(Number(first.time / 1_000_000n) + 1);
      assert.ok(BigInt(at.getTime()) * 1_000_000n < last.time, "the batch was stored within one millisecond");
      const afterwards = new Date(await story.moment());
      await story.moment();
      await story.backUp();
      const countAt = async (time: Date): Promise<number> => (await story.restored({ at: time })).messages.length;
      assert.deepEqual([await countAt(at), await countAt(afterwards)], [3, 3 + size]);

      const countUpTo = async (select: object): Promise<number> => {
        await story.restore({}, { as: "CUT", cut: { select } });
        const { state } = await session.api.streamInfo("CUT");
        await session.api.deleteStream("CUT");
        return state.messages;
      };
      assert.equal(await countUpTo({ lastSequence: 2 + size }), 3);
      assert.equal(await countUpTo({ before: last.time }), 3);
      assert.equal(await countUpTo({ lastSequence: 3 + size }), 3 + size);

      // The same before the oldest backup.
      await story.forgetAll();
      assert.ok((await story.repository.snapshots()).every(({ id }) => id !== earlier.id));
      assert.equal(await countAt(at), 3);
    });
  }
});
