import assert from "node:assert/strict";
import { it } from "node:test";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { answer, fetchMessages } from "../../../test/support/pull.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createConsumer } from "../../../test/support/stream-setup.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { directorySources } from "../../source/directory-source.ts";

it("gives a consumer its position back that the server has created afresh during a restore", async ({ mock }) => {
  await using story = await StoryServer.start("2.15");
  const { nc, session } = story;
  const tool = "relight test";
  await story.fill("S", 1);
  await createConsumer(nc, "S", { durable_name: "work" });
  await answer(nc, await fetchMessages(nc, "S", "work", 5));
  await backupStream(session, { stream: "S", directory: story.path("backup"), tool });
  await session.api.deleteStream("S");
  const list = session.api.consumers.bind(session.api);
  const afterLoss: typeof list = async (stream) => {
    await jsRequest(nc, "CONSUMER.DELETE.S.work");
    await createConsumer(nc, "S", { durable_name: "work" });
    return await list(stream);
  };
  const listing = mock.method(session.api, "consumers", afterLoss, { times: 1 });
  const sources = directorySources(await readBackup(story.path("backup")));
  const [result] = await restoreStreams(session, { sources, ifExists: "fail", tool });
  assert.deepEqual([result?.status, listing.mock.callCount()], ["restored", 1]);
  const { delivered, ack_floor } = await jsRequest<ConsumerInfo>(nc, "CONSUMER.INFO.S.work");
  assert.deepEqual([delivered.stream_seq, ack_floor.stream_seq], [5, 5]);
});
