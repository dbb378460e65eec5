import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RawBucket } from "../../../test/support/bucket-clients.ts";
import { assertSameStream } from "../../../test/support/compare-streams.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { Following, momentOf, stateOf, valuesIn } from "../../../test/support/following.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream, deleteMessage } from "../../../test/support/stream-setup.ts";

describe("following", () => {
  it("FO-1, FO-2: has the last state of a stream, and every value of a bucket at its time", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    await createStream(nc, { name: "S", subjects: ["S.>"] });
    await story.publish("S", 50);
    const bucket = await RawBucket.create(nc, "B");
    await bucket.putAll({ a: "0", b: "0" });
    await using following = await Following.start(story.repository, session);
    await bucket.put("b", "1");
    await following.caughtUp("KV_B");

    await story.publish("S", 50);
    await deleteMessage(nc, "S", 7, false);
    const moments: Date[] = [];
    const sent = new Set<string>();
    nc.subscribe("_INBOX.>", { callback: (_error, message) => void sent.add(message.string()) });
    for (let value = 0; value < 5; value++) {
      await bucket.put("a", `v${value}`);
      moments.push(new Date(await story.moment()));
      // A server skips a value that is overwritten before it is sent.
      await eventually(() => assert.ok(sent.has(`v${value}`)));
    }
    await following.caughtUp("S");
    await following.caughtUp("KV_B");
    const written = await story.store.list("logs/");
    await following.stop();
    assert.deepEqual(await story.store.list("logs/"), written);

    const repository = await story.open();
    assert.equal((await repository.snapshots()).length, 1);
    assert.ok((await stateOf(repository, "S")).entry.record.followed);
    const before = await readStream(nc, "S");
    await session.api.deleteStream("S");
    await story.restore({ streams: ["S"] }, {}, repository);
    assertSameStream(before, await readStream(nc, "S"));
    for (const [value, at] of moments.entries()) {
      assert.deepEqual(valuesIn(await momentOf(repository, "KV_B", at)), { a: `v${value}`, b: "1" });
    }
  });
});
