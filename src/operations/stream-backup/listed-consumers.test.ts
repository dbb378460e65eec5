import assert from "node:assert/strict";
import { it } from "node:test";
import { StoryServer } from "../../testing/story-server.ts";
import { createConsumer } from "../../testing/stream-setup.ts";
import { backupStream } from "./backup-stream.ts";

it("a backup has the listed consumers, also if the server's snapshot has none", async (context) => {
  await using story = await StoryServer.start("2.15");
  const { api } = story.session;
  await story.fill("S", 1);
  await createConsumer(story.nc, "S", { durable_name: "worker" });
  // Clusters do this only by a rare race, so the list stays as it was.
  const listed = await api.consumers("S");
  await api.request("CONSUMER.DELETE.S.worker");
  context.mock.method(api, "consumers", async () => listed);
  const { manifest } = await backupStream(story.session, { stream: "S", directory: story.path("S"), tool: "test" });
  assert.deepEqual(
    manifest.content.consumers.map(({ name }) => name),
    ["worker"],
  );
});
