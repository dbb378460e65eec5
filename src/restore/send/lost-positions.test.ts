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

const cases = [
  { version: "2.15", fate: "created afresh", policy: "all" },
  { version: "2.15", fate: "deleted", policy: "all" },
  { version: "2.10", fate: "deleted", policy: "all" },
] as const;

for (const { version, fate, policy } of cases)
  it(`gives a consumer its position back that a server of ${version} has ${fate} during a restore`, async ({
    mock,
  }) => {
    await using story = await StoryServer.start(version);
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
      if (fate === "created afresh") await createConsumer(nc, "S", { durable_name: "work" });
      return await list(stream);
    };
    const listing = mock.method(session.api, "consumers", afterLoss, { times: 1 });
    const sources = directorySources(await readBackup(story.path("backup")));
    const [result] = await restoreStreams(session, { sources, ifExists: "fail", tool });
    assert.deepEqual([result?.status, listing.mock.callCount()], ["restored", 1]);
    assert.equal(/was missing after the restore/.test(JSON.stringify(result)), fate === "deleted");
    const { config, delivered, num_pending } = await jsRequest<ConsumerInfo>(nc, "CONSUMER.INFO.S.work");
    assert.deepEqual([config.deliver_policy, delivered.stream_seq, num_pending], [policy, 5, 59]);
  });
