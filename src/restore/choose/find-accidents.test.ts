import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { stateOf } from "../../../test/support/following.ts";
import { fetchMessages } from "../../../test/support/pull.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, createStream, purgeStream } from "../../../test/support/stream-setup.ts";
import { RestoreLog } from "../job/restore-log.ts";
import { restoreFromRepository } from "../restore-from-repository.ts";
import { Accidents } from "./find-accidents.ts";

describe("a queue that empties after a backup has read its consumers", { concurrency: true }, () => {
  for (const [by, expected] of [
    ["its worker", []],
    ["a purge", ["purged"]],
  ] as const) {
    it(`MG-07: has ${expected.length === 0 ? "no" : "an"} accident if ${by} has emptied it`, async (t) => {
      await using story = await RepositoryStory.start("2.15");
      const { repository } = story;
      const { nc, session } = story.server;
      const { api } = session;
      await createStream(nc, { name: "Q", subjects: ["Q.>"], retention: "workqueue" });
      await createConsumer(nc, "Q", { durable_name: "C", ack_policy: "explicit" });
      await story.publish("Q", 50);
      await story.backUp();
      await story.publish("Q", 1);
      const consumers = api.consumers.bind(api);
      const overtaken: typeof consumers = async (...asked) => {
        const answer = await consumers(...asked);
        if (by === "a purge") await purgeStream(nc, "Q");
        else for (const { reply } of await fetchMessages(nc, "Q", "C", 51)) nc.publish(reply, "+ACK");
        await eventually(async () => assert.equal((await api.streamInfo("Q")).state.messages, 0));
        return answer;
      };
      t.mock.method(api, "consumers", overtaken, { times: 1 });
      // First the live stream has to tell, and then the next backup.
      for (const messages of [0, 1]) {
        await story.backUp();
        const { entry } = await stateOf(repository, "Q");
        assert.equal(entry.messages, messages);
        const found = await (await Accidents.open(repository, session)).of(entry);
        assert.deepEqual(
          found.map(({ kind }) => kind),
          expected,
        );
        await story.publish("Q", 1);
      }
    });
  }
});

it("takes messages that an undo has renumbered for present, until they are purged", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { repository } = story;
  const { nc, session } = story.server;
  const listLosses = async (): Promise<readonly string[]> => {
    const { streams } = await (await Accidents.open(repository, session)).all();
    return streams.map(({ kind, messages }) => `${kind} ${messages}`);
  };
  const publishAndBackUp = async (count: number): Promise<void> => {
    await story.publish("S", count);
    await story.backUp();
  };
  await createStream(nc, { name: "S", subjects: ["S.>"] });
  await publishAndBackUp(24);
  await purgeStream(nc, "S");
  await publishAndBackUp(50);
  await session.api.deleteStream("S");
  await createStream(nc, { name: "S", subjects: ["S.>"] });
  await publishAndBackUp(14);

  {
    // Without a tool name, the log takes no backup afterwards, so only its record knows of the new sequences.
    await using log = new RestoreLog(session, { repository });
    await restoreFromRepository({}, session, repository, {
      backups: { purpose: "undo", snapshot: "latest", streams: ["S"] },
      options: { choices: { ifExists: "merge" }, tool: "test", shared: { log } },
    });
  }
  const { state } = await session.api.streamInfo("S");
  assert.deepEqual([state.first_seq, state.last_seq], [25, 88]);
  assert.deepEqual(await listLosses(), ["purged 24"]);

  await purgeStream(nc, "S", { keep: 5 });
  assert.deepEqual(await listLosses(), ["purged 14", "purged 24"]);
});
