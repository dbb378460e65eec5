import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { startController } from "../../../test/support/accidents/controller.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { createConsumer, purgeStream } from "../../../test/support/stream-setup.ts";
import { testedVersions, widens } from "../../../test/support/tested-versions.ts";
import { mergeOf, UndoScene } from "../../../test/support/undo-scene.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { placeholderOf } from "../swap/name-keeper.ts";

/** The stream and this consumer have three current replicas, and the consumer has its configuration. */
function isReplicated({ nc, name }: UndoScene, config: { readonly durable_name: string }): Promise<void> {
  return eventually(async () => {
    const consumer = await jsRequest<ConsumerInfo>(nc, `CONSUMER.INFO.${name}.${config.durable_name}`);
    assert.deepEqual({ ...consumer.config, ...config }, consumer.config);
    for (const info of [consumer, await jsRequest<StreamInfo>(nc, `STREAM.INFO.${name}`)])
      assert.deepEqual(
        info.cluster?.replicas?.map(({ current }) => current),
        [true, true],
        JSON.stringify(info),
      );
  });
}

describe("a merge beside a controller", () => {
  const everyMs = 20;
  for (const version of testedVersions(["2.15"], "2.10", "2.12", "2.14")) {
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
          num_replicas: name === "C" ? 3 : 0,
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
        for (const config of consumers) {
          await isReplicated(scene, config);
          assert.deepEqual(await scene.consumeAll(config.durable_name, 35), texts.slice(20));
        }
      }
      assert.deepEqual((await cluster.session.api.streamNames()).sort(), ["A", "B", "C"]);
    });
  }

  for (const version of testedVersions(["2.15"], "2.14")) {
    it(`MG-21: gives the stream its replicas although a server of ${version} is down`, async () => {
      await using story = await RepositoryStory.start(version);
      await using cluster = await StoryCluster.start(version);
      const repository = await story.init(new DiskStore(story.server.path("A")));
      const scene = await new UndoScene("A", cluster.session, repository).create();
      const config = { durable_name: "all", ack_policy: "explicit" };
      await createConsumer(scene.nc, "A", config);
      const texts = await scene.publish(50);
      await scene.consume("all", 20);
      await scene.backUp();
      await purgeStream(scene.nc, "A");
      const other = cluster.cluster.servers.find(({ name }) => name !== scene.nc.info?.server_name) ?? assert.fail();
      await other.terminate("SIGKILL");
      await cluster.cluster.ready(undefined, [other.name]);
      for (const subject of ["STREAM.INFO.A", "CONSUMER.INFO.A.all"]) {
        await eventually(async () => {
          const { cluster } = await jsRequest<StreamInfo>(scene.nc, subject);
          assert.notEqual(cluster?.leader ?? other.name, other.name);
        });
      }
      texts.push(...(await scene.publish(5)));

      mergeOf(await scene.undo());
      texts.push(...(await scene.publish(5)));
      await other.launch();
      await isReplicated(scene, config);
      assert.deepEqual([await scene.texts(), await scene.consumeAll("all", 40)], [texts, texts.slice(20)]);
    });
  }

  it(
    "MG-21: goes on although a server has just died, which gets the only replica in one run of three",
    widens,
    async () => {
      await using story = await RepositoryStory.start("2.14");
      await using cluster = await StoryCluster.start("2.14");
      const { api } = cluster.session;
      const repository = await story.init(new DiskStore(story.server.path("A")));
      const scene = await new UndoScene("A", cluster.session, repository).create();
      await createConsumer(scene.nc, "A", { durable_name: "all" });
      const texts = await scene.publish(10);
      await scene.backUp();
      await api.deleteStream("A");
      const dead = cluster.cluster.servers.find(({ name }) => name !== scene.nc.info?.server_name) ?? assert.fail();
      await dead.terminate("SIGKILL");
      await cluster.cluster.ready(undefined, [dead.name]);

      mergeOf(await scene.undo());
      assert.deepEqual(await scene.consumeAll("all", 10), texts);
    },
  );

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

    const stop = startController(scene.nc, { stream: config, consumers: [] }, 5);
    const result = await scene.undo().finally(stop);
    assert.deepEqual("done" in result && result.done?.outcome.notes, [], "nobody got the name meanwhile");
    assert.deepEqual([await scene.texts(), await session.api.streamNames()], [texts, ["A"]]);
  });
});
