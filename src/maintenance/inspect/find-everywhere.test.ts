import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { publishAll } from "../../../test/support/publish.ts";
import { openShop, orders, user } from "../../../test/support/shop.ts";
import { createStream, deleteMessage, purgeStream } from "../../../test/support/stream-setup.ts";
import { copiedMessages } from "../../archive/read/message-source.ts";
import { isRelightError } from "../../errors.ts";
import { compilePayloadPattern } from "../../formats/edit/payload-pattern.ts";
import { streamSource } from "../../source/repository-source.ts";
import { findStreams } from "../../source/select-streams.ts";
import { findEverywhere } from "./find-everywhere.ts";

describe("a search in all snapshots", () => {
  it("finds each message once, with exactly the snapshots that have it, even if its stream was recreated", async () => {
    await using story = await openShop("2.15");
    const { nc } = story.server;
    const steps = [
      () => publishAll(nc, [...orders(1, 20), user("alice", "green")]),
      async () => {
        await deleteMessage(nc, "ORDERS", 5, true);
        await publishAll(nc, [...orders(21, 5), user("alice", "blue")]);
      },
      () => purgeStream(nc, "ORDERS", { seq: 10 }),
      async () => {
        await story.server.session.api.deleteStream("ORDERS");
        await createStream(nc, { name: "ORDERS", subjects: ["orders.>"] });
        await publishAll(nc, orders(101, 8));
      },
      () => story.server.session.api.deleteStream("ORDERS"),
    ];
    const expected = new Map<string, string[]>();
    for (const step of steps) {
      await step();
      const { id } = (await story.backUp()).snapshot;
      for (const state of await findStreams(story.repository, { snapshot: id, streams: ["ORDERS", "KV_users"] })) {
        const { name, read } = await streamSource(story.repository, state);
        for await (const messages of copiedMessages(read)) {
          for (const { sequence, time } of messages) {
            const key = `${name} ${sequence} ${time}`;
            expected.set(key, [...(expected.get(key) ?? []), id]);
          }
        }
      }
    }
    assert.equal(expected.size, 20 + 5 + 8 + 2);
    const found = new Map<string, object>();
    const batches = await Array.fromAsync(findEverywhere(story.repository, { streams: ["ORDERS", "KV_users"] }));
    for (const one of batches.flat()) {
      const key = `${one.stream} ${one.message.sequence} ${one.message.time}`;
      assert.equal(found.has(key), false, `${key} is found twice`);
      found.set(key, one.snapshots);
    }
    // A lookahead is matched in a worker.
    const select = { payloads: [compilePayloadPattern("^(?=blue)")] };
    const matches = (await Array.fromAsync(findEverywhere(story.repository, { streams: [], select }))).flat();
    assert.deepEqual(
      matches.map(({ stream, message, snapshots }) => [stream, message.sequence, snapshots.count]),
      [["$G/KV_users", 2, 4]],
    );
    const summed = [...expected].map(
      ([key, ids]) => [key, { count: ids.length, first: ids[0], last: ids.at(-1) }] as const,
    );
    assert.deepEqual(found, new Map(summed));

    const search = findEverywhere(story.repository, { streams: ["PAYMENTS"] });
    await assert.rejects(search.next(), (error) => isRelightError(error, "STREAM_NOT_FOUND"));
  });
});
