import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { publishAll } from "../../../test/support/publish.ts";
import { objectName, openShop, orders, user } from "../../../test/support/shop.ts";
import { createConsumer, createStream, deleteMessage } from "../../../test/support/stream-setup.ts";
import { toMessageSource } from "../../source/repository-source.ts";
import { compareBuckets } from "./compare-buckets.ts";
import { diffStreams } from "./diff-streams.ts";

describe("a comparison of two moments", () => {
  it("names exactly the messages, keys, settings and consumers that changed in between", async () => {
    await using story = await openShop("2.15");
    const { nc, session } = story.server;
    await createStream(nc, { name: "STILL", subjects: ["still"] });
    await createStream(nc, { name: "ANEW", subjects: ["anew"] });
    await publishAll(nc, [...orders(1, 20), user("alice", "green"), user("bob", "red"), user("dan", "white")]);
    await publishAll(nc, [{ subject: "anew" }, { subject: "still" }]);
    const { id: first } = (await story.backUp()).snapshot;
    await publishAll(nc, [...orders(21, 5), user("alice", "blue"), user("carol", "black")]);
    const between = await story.moment();
    await publishAll(nc, [...orders(26, 5), { subject: "$KV.users.bob", headers: [["KV-Operation", "DEL"]] }]);
    await deleteMessage(nc, "ORDERS", 7, true);
    const { config } = await session.api.streamInfo("ORDERS");
    await session.api.updateStream({ ...config, max_msgs: 1_000 });
    await createConsumer(nc, "ORDERS", { durable_name: "billing" });
    for (const stream of ["OBJ_files", "ANEW"]) await session.api.deleteStream(stream);
    await createStream(nc, { name: "ANEW", subjects: ["anew"] });
    await story.backUp();

    const compare = async (a: string, b: string): Promise<object> => {
      const found: Record<string, unknown> = {};
      for await (const difference of diffStreams(story.repository, [a, b], [])) {
        const { stream, change, added, removed, config, consumers, before, after } = difference;
        const entries = await compareBuckets(
          before && { all: toMessageSource(before), own: toMessageSource(before, removed) },
          after && { all: toMessageSource(after), own: toMessageSource(after, added) },
        );
        const keys = [...entries].map(({ change, entry }) => `${change} ${"key" in entry ? entry.key : entry.name}`);
        found[stream.slice(3)] = [change, [...added], [...removed], [...config, ...consumers], keys];
      }
      return found;
    };
    assert.deepEqual(await compare(first, "latest"), {
      ANEW: ["replaced", [], [[1, 1]], [], []],
      KV_users: ["changed", [[4, 6]], [], [], ["removed bob", "changed alice", "added carol"]],
      OBJ_files: ["removed", [], [[1, 3]], [], [`removed ${objectName}`]],
      ORDERS: ["changed", [[21, 30]], [[7, 7]], ["max_msgs: -1 → 1000", 'consumer "billing" added'], []],
    });
    assert.deepEqual(await compare(first, between), {
      KV_users: ["changed", [[4, 5]], [], [], ["changed alice", "added carol"]],
      ORDERS: ["changed", [[21, 25]], [], [], []],
    });
    assert.deepEqual(await compare("latest", "latest"), {});
  });
});
