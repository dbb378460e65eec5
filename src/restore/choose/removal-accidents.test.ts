import assert from "node:assert/strict";
import { it } from "node:test";
import { Following } from "../../../test/support/following.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { restoreFromRepository } from "../restore-from-repository.ts";

it("RP-87: the undo of a lowered limit brings back what only a follower has seen, also across snapshots", async () => {
  await using story = await RepositoryStory.start("2.14", { encrypted: false });
  const { repository, server } = story;
  const { api } = server.session;
  await createStream(server.nc, { name: "S", subjects: ["S.>"] });
  await story.publish("S", 100);
  {
    await using following = await Following.start(repository, server.session);
    const publish = async (): Promise<void> => {
      await story.publish("S", 10);
      await following.caughtUp("S");
    };
    await publish();
    await api.updateStream({ ...(await api.streamInfo("S")).config, max_msgs: 15 });
    for (let round = 0; round < 8; round++) {
      await publish();
      if (round === 3) await following.snapshot();
    }
  }
  const { lossReport } = await restoreFromRepository({}, server.session, repository, {
    backups: { purpose: "undo", snapshot: "latest", streams: ["S"] },
    options: { choices: { ifExists: "merge" }, tool: "test" },
  });
  assert.equal((await readStream(server.nc, "S")).messages.length, 190);
  assert.deepEqual([lossReport?.onlyInBackup, lossReport?.inNoBackup], [[], []]);
});
