import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { publishAll } from "../../../test/support/publish.ts";
import { openShop, orders, user } from "../../../test/support/shop.ts";
import { createConsumer, createStream, deleteMessage } from "../../../test/support/stream-setup.ts";
import { compareLive, type LiveStream } from "./compare-live.ts";

describe("a comparison of the last backups with the running streams", () => {
  for (const version of ["2.15", "2.10"]) {
    it(`distinguishes normal changes from damage, on nats-server ${version}`, async () => {
      await using story = await openShop(version);
      const { nc, session } = story.server;
      await publishAll(nc, [...orders(1, 20), user("alice", "green"), user("bob", "red")]);
      await deleteMessage(nc, "ORDERS", 3, true);
      await story.backUp();
      const compare = async (share = 1): Promise<Readonly<Record<string, LiveStream>>> => {
        const results = await compareLive(story.repository, [session], { share });
        return Object.fromEntries(results.map((one) => [one.stream.replace("$G/", ""), one]));
      };
      for (const { verdict, problems, newer, removed } of Object.values(await compare())) {
        assert.deepEqual([verdict, problems, newer, removed.count], ["ok", [], 0, 0]);
      }

      await publishAll(nc, [...orders(21, 5), user("alice", "blue")]);
      await deleteMessage(nc, "ORDERS", 7, true);
      await createConsumer(nc, "ORDERS", { durable_name: "billing" });
      await createStream(nc, { name: "LATER" });
      // The same sequences with other messages, as after a restore from elsewhere.
      await session.api.deleteStream("KV_users");
      await createStream(nc, { name: "KV_users", subjects: ["$KV.users.>"], max_msgs_per_subject: 3 });
      await publishAll(nc, [user("alice", "black"), user("bob", "white"), user("eve", "gray")]);
      await session.api.deleteStream("OBJ_files");
      const { ORDERS, LATER, KV_users, OBJ_files } = await compare();
      assert.deepEqual([ORDERS?.verdict, ORDERS?.newer, [...(ORDERS?.removed ?? [])]], ["ok", 5, [[7, 7]]]);
      assert.deepEqual(ORDERS?.consumers, ['consumer "billing" added']);
      assert.deepEqual([LATER?.verdict, KV_users?.verdict, OBJ_files?.verdict], ["new", "diverged", "diverged"]);
      assert.equal((await story.repository.snapshots()).length, 1);
    });
  }

  it("finds messages that have changed or are back again, though the last ones are the same", async () => {
    await using story = await openShop("2.15");
    const { nc, session } = story.server;
    const last = Array.from({ length: 5 }, () => ({ subject: "orders.last" }));
    await publishAll(nc, [...orders(1, 20), ...last]);
    const { id: first } = (await story.backUp()).snapshot;
    await deleteMessage(nc, "ORDERS", 3, true);
    await story.backUp();
    const compare = async (share: number): Promise<readonly (string | undefined)[]> => {
      const results = await compareLive(story.repository, [session], { share });
      const { verdict, problems = [] } = results.find(({ stream }) => stream === "$G/ORDERS") ?? {};
      return [verdict, ...problems];
    };
    await session.api.deleteStream("ORDERS");
    await story.restore({ snapshot: first, streams: ["ORDERS"] });
    const back = "missing from the backup, or reappeared after deletion: 1 message (sequence 3)";
    assert.deepEqual(await compare(0), ["damaged", back]);

    await session.api.deleteStream("ORDERS");
    await story.restore({ streams: ["ORDERS"] }, { cut: { subjectRules: [{ from: "orders.us", to: "orders.uk" }] } });
    assert.deepEqual(await compare(0), ["ok"]);
    assert.deepEqual(await compare(1), ["damaged", "changed: 10 messages (sequence 2, 4, 6, 8, 10, ...)"]);
  });
});
