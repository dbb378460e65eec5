import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Following, momentOf } from "../../../test/support/following.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream, purgeStream } from "../../../test/support/stream-setup.ts";
import { testedCases } from "../../../test/support/tested-versions.ts";
import { findInRepository } from "../../cluster/apply/find-in-repository.ts";
import { verifyRepository } from "../../repository/verify/verify-repository.ts";
import { Accidents } from "../../restore/choose/find-accidents.ts";

const config = { name: "S", subjects: ["S.>"] };

const accidents: Record<string, readonly [code: string, cause: (story: RepositoryStory) => Promise<unknown>]> = {
  purged: ["messages-lost", ({ server }) => purgeStream(server.nc, "S", {})],
  deleted: ["vanished", ({ server }) => server.session.api.deleteStream("S")],
  "created-anew": [
    "created-anew",
    async (story) => {
      await story.server.session.api.deleteStream("S");
      await createStream(story.server.nc, config);
      await story.publish("S", 200);
    },
  ],
};

describe("a loss of messages that only the log has", () => {
  for (const [kind, [code, cause]] of Object.entries(accidents)) {
    for (const isAlive of testedCases([true], false)) {
      it(`FO-3: ${kind}, ${isAlive ? "while the follower runs" : "after it has ended"}`, async () => {
        await using story = await RepositoryStory.start("2.15");
        const { repository, server } = story;
        await createStream(server.nc, config);
        await using following = await Following.start(repository, server.session);
        await story.publish("S", 100);
        await following.caughtUp("S");
        const { messages } = await momentOf(repository, "S");
        assert.equal(messages.length, 100);
        if (!isAlive) await following.stop();
        await cause(story);
        if (isAlive) await following.interrupted("S");
        const found = async (): Promise<unknown> =>
          (await (await Accidents.open(repository, server.session)).all().then(({ streams }) => streams)).map((one) => [
            one.kind,
            one.messages,
          ]);
        assert.deepEqual(await found(), [[kind, 100]]);
        assert.equal((await findInRepository(repository)).backups[0]?.backup.messages, 100);

        const { snapshot, losses } = await following.snapshot();
        assert.deepEqual(
          snapshot.unexpected.map((one) => one.code),
          [code],
        );
        assert.equal(losses.length, 1);
        if (isAlive && kind !== "deleted") {
          await story.publish("S", 5);
          await following.caughtUp("S");
          assert.deepEqual((await momentOf(repository, "S")).warnings, []);
        }
        await following.stop();

        // The state before the loss no longer needs the log.
        for (const folder of ["logs/", "confirmations/"])
          for (const { name } of await story.store.list(folder)) await story.store.delete(name);
        await story.forgetAll();
        const [accident] = await (await Accidents.open(repository, server.session))
          .all()
          .then(({ streams }) => streams);
        assert.deepEqual(
          (await momentOf(await story.open(), "S", new Date(accident?.backup ?? ""))).messages,
          messages,
        );
        assert.deepEqual((await verifyRepository(repository, { share: 1 })).damages, []);
      });
    }
  }
});
