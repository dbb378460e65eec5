import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../test/support/eventually.ts";
import { publishAll } from "../../test/support/publish.ts";
import { answer, fetchMessages } from "../../test/support/pull.ts";
import { StoryCluster } from "../../test/support/story-cluster.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";
import type { ConsumerInfo, StreamConfig } from "../jetstream/api-types.ts";
import { isAtLeast } from "../jetstream/server-version.ts";
import type { Session } from "../jetstream/session.ts";
import type { UpdateOptions } from "./update-plan.ts";
import { type UpdateResult, updateStreams } from "./update-streams.ts";

const versions = process.env.RELIGHT_LONG === "1" ? ["2.9", "2.10", "2.12", "2.14", "2.15"] : ["2.12"];

/** The consumers of a stream with one replica, once they are on the same server in two checks. */
async function besideStream({ api }: Session, stream: string): Promise<readonly ConsumerInfo[]> {
  let before = "";
  return await eventually(async () => {
    const { cluster } = await api.streamInfo(stream);
    const { consumers } = await api.consumers(stream);
    const now = JSON.stringify(
      consumers.map(({ name, delivered, num_ack_pending }) => [name, delivered, num_ack_pending]),
    );
    const there = consumers.length === 2 && consumers.every((one) => one.cluster?.leader === cluster?.leader);
    const twice = there && now === before;
    before = there ? now : "";
    assert.ok(twice, `the consumers are not beside their stream: ${now}`);
    return consumers;
  }, 500);
}

for (const version of versions) {
  describe(`an update of an existing stream in a cluster of nats-server ${version}`, () => {
    it("changes replicas, limits and consumers, and is complete when it returns", async () => {
      await using story = await StoryCluster.start(version);
      const { session } = story;
      const { api } = session;
      const nc = api.connection;
      await createStream(nc, { name: "A", subjects: ["a.*"] }, { replicas: 3 });
      await publishAll(
        nc,
        Array.from({ length: 100 }, (_, row) => ({ subject: `a.${row % 10}`, payload: "1" })),
      );
      for (const name of ["c", "one"]) {
        const config = { durable_name: name, ack_wait: 3_600e9, ...(name === "one" ? { num_replicas: 1 } : {}) };
        await createConsumer(nc, "A", config);
      }
      const { config } = await api.streamInfo("A");
      const consumers = (await api.consumers("A")).consumers;
      const update = async (more: object, options: UpdateOptions = {}): Promise<UpdateResult> => {
        const source = { config: { ...config, ...more } as StreamConfig, consumers: () => consumers };
        const [result] = await updateStreams(session, [source], { ...options, dryRun: false, agree: () => true });
        assert.ok(result);
        return result;
      };
      const succeeds = async (more: object, options?: UpdateOptions): Promise<void> => {
        const updated = await update(more, options);
        assert.equal(updated.status, "updated", updated.error?.message);
        const again = await update(more, options);
        assert.equal(again.status, "unchanged", again.error?.message ?? again.changes.join("; "));
      };
      assert.equal((await update({})).status, "unchanged");
      await succeeds({ max_msgs: 50, description: "b" });
      assert.equal((await api.streamInfo("A")).state.messages, 50);
      // Each consumer has its own leader, whose replica applies the limit a moment later.
      await eventually(async () => {
        const { consumers: now } = await api.consumers("A");
        assert.deepEqual(
          now.map((consumer) => consumer.num_pending),
          [50, 50],
        );
      });
      for (const name of ["c", "one"]) await answer(nc, (await fetchMessages(nc, "A", name, 15)).slice(0, 10));
      const down = await update({}, { replicas: 1 });
      assert.equal(down.status, "updated", down.error?.message);
      for (const consumer of await besideStream(session, "A")) {
        const kept = consumer.delivered.stream_seq > 0 && consumer.num_ack_pending === 5;
        const said = down.losses?.some(({ by }) => by === `consumer ${consumer.name}`) ?? false;
        assert.ok(said || kept, `${consumer.name}: ${JSON.stringify([consumer, down])}`);
      }
      await succeeds({});
      assert.equal((await api.streamInfo("A")).config.num_replicas, 3);
      assert.equal((await api.streamInfo("A")).state.messages, 50);
      assert.equal((await api.consumers("A")).consumers.length, 2);
      if (isAtLeast(api.serverVersion, 2, 10)) {
        await succeeds({ retention: "interest" });
        // Messages that both consumers have acknowledged are deleted.
        const { messages } = (await api.streamInfo("A")).state;
        assert.ok(messages <= 50 && messages >= 35, `${messages} messages are left`);
      }

      const both = await update({ placement: { cluster: story.cluster.name } }, { replicas: 1 });
      assert.match(both.error?.message ?? "", /placement and num_replicas/);
      const nowhere = await update({ placement: { cluster: "nowhere" } });
      assert.equal(nowhere.status, "failed");
      assert.match(nowhere.error?.message ?? "", /nothing was changed/);
    });
  });
}

it("gives a stream and its consumer more replicas in one update, on 2.15", async () => {
  await using story = await StoryCluster.start("2.15");
  const { api } = story.session;
  await createStream(api.connection, { name: "A", subjects: ["a.*"] }, { replicas: 1 });
  await createConsumer(api.connection, "A", { durable_name: "c", num_replicas: 1 });
  const config = { ...(await api.streamInfo("A")).config, num_replicas: 3 };
  const { consumers } = await api.consumers("A");
  const wanted = consumers.map((one) => ({ ...one, config: { ...one.config, num_replicas: 3 } }));
  const [result] = await updateStreams(story.session, [{ config, consumers: () => wanted }], { dryRun: false });
  assert.equal(result?.status, "updated", result?.error?.message);
  await eventually(async () => assert.equal((await api.consumers("A")).consumers[0]?.cluster?.replicas?.length, 2));
});
