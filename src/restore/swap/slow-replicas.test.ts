import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { UndoScene } from "../../../test/support/undo-scene.ts";
import { RelightError } from "../../errors.ts";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { restoreStream } from "../../jetstream/restore.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { causeOf } from "./swap-errors.ts";

// Real servers give these answers only now and then, so they are planted.
describe("a swap in a cluster with a slow or dead replica", () => {
  let cluster: StoryCluster;
  before(async () => {
    cluster = await StoryCluster.start("2.15");
  });
  after(() => cluster[Symbol.asyncDispose]());

  it("opens a restored stream that the meta leader does not know yet", async (t) => {
    const { api } = cluster.session;
    await using story = await RepositoryStory.start("2.15");
    const repository = await story.init(new DiskStore(story.server.path("A")));
    const scene = await new UndoScene("A", cluster.session, repository).create();
    const texts = await scene.publish(10);
    await scene.backUp();
    await api.deleteStream("A");
    const streamNames = api.streamNames.bind(api);
    let denied = 0;
    t.mock.method(api, "streamNames", async () => (await streamNames()).filter(() => ++denied > 5));
    assert.equal((await scene.undo({ ifExists: "fail" })).status, "restored");
    assert.ok(denied > 5);
    texts.push(...(await scene.publish(1)));
    assert.deepEqual(await scene.texts(), texts);
  });

  it("MG-21: lets the cluster choose again if no replica asks for the archive", async (t) => {
    t.mock.method(JetStreamApi.prototype, "request", () => Promise.reject(new RelightError("TIMEOUT", "no answer")));
    const causeWith = (num_replicas: number) =>
      restoreStream(cluster.session.api.connection, { config: { name: "C", num_replicas }, archive: [] }).catch(
        causeOf,
      );
    assert.deepEqual([await causeWith(3), await causeWith(1)], ["misplaced", "timeout"]);
  });
});
