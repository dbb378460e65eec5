import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { startController } from "../../../test/support/accidents/controller.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { createConsumer, purgeStream } from "../../../test/support/stream-setup.ts";
import { mergeOf, UndoScene } from "../../../test/support/undo-scene.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { placeholderOf } from "./name-keeper.ts";

describe("a merge beside a controller", () => {
  for (const [version, everyMs] of [
    ["2.10", 20],
    ["2.15", 300],
  ] as const) {
    it(`MG-16: keeps messages and positions in a cluster of ${version}, if it looks every ${everyMs} ms`, async () => {
      await using story = await RepositoryStory.start(version);
      await using cluster = await StoryCluster.start(version);
      for (const name of ["A", "B", "C"]) {
        const repository = await story.init(new DiskStore(story.server.path(name)));
        const scene = await new UndoScene(name, cluster.session, repository).create();
        const consumers = ["all", "new"].map((one) => ({
          durable_name: one,
          deliver_policy: one,
          ack_policy: "explicit",
        }));
        for (const config of consumers) await createConsumer(scene.nc, name, config);
        const texts = await scene.publish(50);
        for (const { durable_name } of consumers) await scene.consume(durable_name, 20);
        await scene.backUp();
        await purgeStream(scene.nc, name);
        texts.push(...(await scene.publish(5)));

        const stream = { name, subjects: [`${name}.>`], num_replicas: 3 };
        const stop = startController(scene.nc, { stream, consumers }, everyMs);
        mergeOf(await scene.undo().finally(stop));
        assert.deepEqual(await scene.texts(), texts);
        for (const { durable_name } of consumers)
          assert.deepEqual(await scene.consumeAll(durable_name, 35), texts.slice(20));
      }
      assert.deepEqual((await cluster.session.api.streamNames()).sort(), ["A", "B", "C"]);
    });
  }

  it("MG-16: removes the temporary stream of a killed merge, which has acknowledged nothing", async () => {
    await using story = await RepositoryStory.start("2.10");
    const { session } = story.server;
    const repository = await story.init(new DiskStore(story.server.path("A")));
    const config = { name: "A", subjects: ["A.a", "A.b"] };
    const scene = await new UndoScene("A", session, repository).create(config);
    const texts = await scene.publish(10);
    await scene.backUp();
    await session.api.deleteStream("A");
    await session.api.createStream(placeholderOf(config, "0".repeat(22)) ?? assert.fail());
    await assert.rejects(scene.nc.request("A.a", "", { timeout: 500 }));
    await assert.rejects(session.api.createStream(config), /overlap/);

    mergeOf(await scene.undo());
    assert.deepEqual([await scene.texts(), await session.api.streamNames()], [texts, ["A"]]);
  });
});
