import assert from "node:assert/strict";
import { it } from "node:test";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";
import { readBackup } from "../archive/read-backup.ts";
import { backupStream } from "../backup/stream/backup-stream.ts";
import { held } from "../jetstream/held-consumer.ts";
import { directorySources } from "./directory-source.ts";

it("a backup directory has the durable and the held consumers that the server's snapshot lacks", async () => {
  await using story = await RepositoryStory.start("2.14");
  const { session } = story.server;
  const nc = session.api.connection;
  const stream = "HELD";
  const directory = story.server.path("held");
  await createStream(nc, { name: stream });
  for (const config of [{ durable_name: "durable" }, held({ name: "held" }, 0), { name: "idle" }])
    await createConsumer(nc, stream, { ...config, mem_storage: true, inactive_threshold: 3600e9 });

  const { manifest } = await backupStream(session, { tool: "test", stream, directory });
  assert.deepEqual(new Set(manifest.consumers.map(({ archived }) => archived)), new Set(["absent"]));
  const consumers = await directorySources(await readBackup(directory))[0]?.consumers();
  assert.deepEqual(consumers?.map(({ name }) => name).sort(), ["durable", "held"]);
});
