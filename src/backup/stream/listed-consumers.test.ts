import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { backupAccount } from "../account/backup-account.ts";
import { backupStream } from "./backup-stream.ts";

it("a backup has the listed consumers, also if the server's snapshot has none", async (context) => {
  await using story = await StoryCluster.start("2.15");
  const { api } = story.session;
  const nc = api.connection;
  await createStream(nc, { name: "S", subjects: ["s"] });
  await fillStream(nc, "S", { messages: 400, size: 300, kind: "json", subjects: ["s"] });
  await createConsumer(nc, "S", { durable_name: "worker" });
  // Clusters do this only by a rare race, so the list stays as it was.
  const listed = await eventually(async () => {
    const list = await api.consumers("S");
    assert.equal(list.consumers.length, 1);
    return list;
  });
  await api.request("CONSUMER.DELETE.S.worker");
  context.mock.method(JetStreamApi.prototype, "consumers", async () => listed);
  await backupStream(story.session, { stream: "S", directory: join(story.directory, "S"), tool: "test" });
  // Small streams of an account take another path.
  await backupAccount(story.session, { directory: join(story.directory, "all"), tool: "test" });
  for (const directory of ["S", "all/S"]) {
    const [stored] = await readBackup(join(story.directory, directory));
    const names = stored?.manifest?.content.consumers.map(({ name }) => name);
    assert.deepEqual(names, ["worker"], directory);
  }
});
