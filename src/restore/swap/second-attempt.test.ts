import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { it } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { UndoScene } from "../../../test/support/undo-scene.ts";
import { RelightError } from "../../errors.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";

// Before 2.15 a merge looks at the stream's name while it sends the archive.
it("MG-15: the second attempt of a merge in a cluster does not delete its own transfer", async (t) => {
  await using cluster = await StoryCluster.start("2.14");
  const { api } = cluster.session;
  await using story = await RepositoryStory.start("2.14");
  const repository = await story.init(new DiskStore(story.server.path("A")));
  const scene = await new UndoScene("A", cluster.session, repository).create();
  // A small archive is complete before the restore begins.
  const texts = Array.from({ length: 100 }, () => randomBytes(50_000).toString("hex"));
  for (const text of texts) await api.connection.request("A.a", text, { timeout: 60_000 });
  await scene.backUp();
  await api.request("STREAM.PURGE.A");
  texts.push(...(await scene.publish(2)));

  const deleteStream = api.deleteStream.bind(api);
  let deletions = 0;
  t.mock.method(api, "deleteStream", async (name: string) => {
    await deleteStream(name);
    if (name === "A" && ++deletions === 1) throw new RelightError("TIMEOUT", "the answer was lost");
  });
  assert.equal((await scene.undo()).status, "restored");
  assert.equal(deletions, 1);
  assert.ok(isDeepStrictEqual(await scene.texts(), texts));
});
