import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { mergeOf, UndoScene } from "../../../test/support/undo-scene.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";

// Adding replicas stops a copy only now and then, so the requests are checked too.
describe("replicated copies with consumers", () => {
  for (const version of testedVersions(["2.14"], "2.10", "2.15"))
    it(`MG-21: go on copying after their deletion is undone on ${version}`, async () => {
      await using cluster = await StoryCluster.start(version);
      await using story = await RepositoryStory.start(version);
      const { api } = cluster.session;
      const nc = api.connection;
      await createStream(nc, { name: "IN", subjects: ["in"] }, { replicas: 3 });
      const names = ["M1", "S1", "M2", "S2"];
      const have = (messages: number, ...copies: readonly string[]): Promise<void> =>
        eventually(async () => {
          for (const name of copies) assert.equal((await api.streamInfo(name)).state.messages, messages, name);
        });
      await publishAll(nc, [{ subject: "in" }]);
      const requested = new Set<number>();
      nc.subscribe("$JS.API.STREAM.RESTORE.*", {
        callback: (_error, request) =>
          void requested.add(request.json<{ config: { num_replicas: number } }>().config.num_replicas),
      });
      for (const name of names) {
        const link = name.startsWith("M") ? { mirror: { name: "IN" } } : { sources: [{ name: "IN" }] };
        const repository = await story.init(new DiskStore(story.server.path(name)));
        const scene = await new UndoScene(name, cluster.session, repository).create({ subjects: [], ...link });
        await createConsumer(nc, name, { durable_name: "work" });
        await have(1, name);
        await scene.backUp();
        await api.deleteStream(name);
        mergeOf(await scene.mergeLatest());
      }
      await publishAll(nc, [{ subject: "in" }]);
      await have(2, ...names);
      if (version !== "2.15") assert.deepEqual([...requested], [3]);
    });
});
