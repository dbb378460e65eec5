import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { fetchMessages } from "../../../test/support/pull.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { createConsumer } from "../../../test/support/stream-setup.ts";
import { widens } from "../../../test/support/tested-versions.ts";
import { UndoScene } from "../../../test/support/undo-scene.ts";
import { RelightError } from "../../errors.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { asideStage } from "../../jetstream/set-aside-config.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import type { StreamRestoreResult } from "../job/restore-result.ts";

// An empty replica wins an election only now and then. A consumer that is created again looks the same.
describe("a merge that continues one which was cut off around adding the replicas, on 2.14", () => {
  let cluster: StoryCluster;
  let story: RepositoryStory;
  before(async () => {
    [cluster, story] = await Promise.all([StoryCluster.start("2.14"), RepositoryStory.start("2.14")]);
  });
  after(() => Promise.all([cluster[Symbol.asyncDispose](), story[Symbol.asyncDispose]()]));

  /** A deleted stream with 10 messages, of which 4 are acknowledged, is left closed with so many replicas. */
  async function cutOff(
    name: string,
    replicas: 1 | 3,
    isStuck = false,
  ): Promise<{ scene: UndoScene; texts: string[] }> {
    const { api } = cluster.session;
    const repository = await story.init(new DiskStore(story.server.path(name)));
    const scene = await new UndoScene(name, cluster.session, repository).create();
    await createConsumer(scene.nc, name, { durable_name: "work", ack_wait: 3_600e9 });
    const texts = await scene.publish(10);
    if (isStuck) await fetchMessages(scene.nc, name, "work", 1);
    await scene.consume("work", 4);
    await scene.backUp();
    await api.deleteStream(name);
    const { updateStream, findStream } = api;
    const dead = (): Promise<never> => Promise.reject(new RelightError("CANCELLED", "the run was cut off"));
    api.updateStream = (config: StreamConfig) => {
      if (replicas === 3 && asideStage(config)) return updateStream.call(api, config);
      api.findStream = dead;
      return dead();
    };
    await scene.mergeLatest().catch(() => {});
    Object.assign(api, { updateStream, findStream });
    const { config } = await api.streamInfo(name);
    assert.deepEqual([asideStage(config), config.num_replicas], ["restored", replicas]);
    return { scene, texts };
  }

  async function reset({ nc, name }: UndoScene): Promise<void> {
    await eventually(() => jsRequest(nc, `CONSUMER.DELETE.${name}.work`));
    await createConsumer(nc, name, { durable_name: "work" });
  }

  const outcomeOf = (result: StreamRestoreResult) =>
    result.status === "restored" ? result.done.outcome : assert.fail("error" in result ? result.error : result.status);

  const lost = /^consumer "work" lost its position .* at sequence 5\)$/;
  const faultsOf = (result: StreamRestoreResult): string =>
    (outcomeOf(result).faults ?? []).map(({ text }) => text).join();

  it("MG-21: names a consumer that was reset before, and leaves all consumers as they are", async () => {
    const { scene, texts } = await cutOff("BEFORE", 3);
    await reset(scene);
    await createConsumer(scene.nc, "BEFORE", { durable_name: "fresh" });
    await scene.consume("fresh", 3);
    assert.match(faultsOf(await scene.mergeLatest()), lost);
    texts.push(...(await scene.publish(1)));
    assert.deepEqual(await scene.consumeAll("fresh", 8), texts.slice(3));
  });

  it("MG-21: names a consumer that its own update resets", widens, async ({ mock }) => {
    const { scene } = await cutOff("OWN", 1);
    const { api } = cluster.session;
    const update = api.updateStream.bind(api);
    const withReset: typeof update = async (config) => {
      await reset(scene);
      return await update(config);
    };
    mock.method(api, "updateStream", withReset, { times: 1 });
    assert.match(faultsOf(await scene.mergeLatest()), lost);
    assert.equal((await api.streamInfo("OWN")).config.num_replicas, 3);
  });

  it("MG-21: names a reset consumer whose first message was not acknowledged", widens, async () => {
    const { scene } = await cutOff("STUCK", 3, true);
    await reset(scene);
    assert.match(faultsOf(await scene.mergeLatest()), /^consumer "work" lost its position .* at sequence 1\)$/);
  });

  it("MG-21: names a reset consumer that has delivered since", widens, async () => {
    const { scene, texts } = await cutOff("BEGUN", 3);
    await reset(scene);
    await scene.consume("work", 2);
    assert.match(faultsOf(await scene.mergeLatest()), lost);
    assert.deepEqual(await scene.consumeAll("work", 8), texts.slice(2));
  });

  it("MG-21: says nothing of a consumer that is where it was", async () => {
    const { scene } = await cutOff("IDLE", 3);
    assert.doesNotMatch(JSON.stringify(outcomeOf(await scene.mergeLatest())), /work/);
  });

  it(
    "MG-21: names a consumer that an application was quicker with, also if nothing is killed",
    widens,
    async ({ mock }) => {
      const { api } = cluster.session;
      const repository = await story.init(new DiskStore(story.server.path("COPY")));
      const origin = await new UndoScene("ORIGIN", cluster.session, repository).create();
      const scene = await new UndoScene("COPY", cluster.session, repository).create({
        subjects: [],
        mirror: { name: "ORIGIN" },
      });
      await origin.publish(10);
      await createConsumer(scene.nc, "COPY", { durable_name: "work" });
      await eventually(async () => assert.equal((await api.streamInfo("COPY")).state.messages, 10));
      await scene.consume("work", 4);
      await scene.backUp();
      await api.deleteStream("COPY");
      const list = api.consumers.bind(api);
      let resetting: Promise<void> | undefined;
      const afterReset: typeof list = async (stream) => {
        if (stream === "COPY") resetting ??= reset(scene);
        await resetting;
        return await list(stream);
      };
      mock.method(api, "consumers", afterReset);
      assert.match(faultsOf(await scene.mergeLatest()), lost);
    },
  );

  it("MG-21: only opens the stream if no reset shows, and says what it cannot know", widens, async () => {
    const { scene, texts } = await cutOff("WORKED", 3);
    await scene.consume("work", 3);
    const { faults, notes } = outcomeOf(await scene.mergeLatest());
    assert.deepEqual(faults, []);
    assert.match(notes.join(), /cannot determine whether consumer "work" repeated or skipped messages/);
    assert.deepEqual(await scene.consumeAll("work", 3), texts.slice(7));
  });
});
