import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { Following, momentOf } from "../../../test/support/following.ts";
import { publishOne } from "../../../test/support/publish.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream, deleteMessage, purgeStream } from "../../../test/support/stream-setup.ts";
import { testedCases, widens } from "../../../test/support/tested-versions.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { verifyRepository } from "../../repository/verify/verify-repository.ts";
import { Accidents } from "../../restore/choose/find-accidents.ts";
import { nameAccounts } from "../repository/named-accounts.ts";

/** With a limit for each subject, it has a consumer from the start. */
const config = { name: "S", subjects: ["S.>"], max_msgs_per_subject: 1_000 };

describe("the messages that were read just before an accident", { concurrency: true }, () => {
  for (const [kind, key] of testedCases<readonly [string, string]>(
    [["purged", "full"]],
    ["purged", "write-only"],
    ["created-anew", "full"],
    ["deleted", "write-only"],
  )) {
    it(`FO-19: come back after the stream was ${kind}, under a ${key} key`, async () => {
      await using story = await RepositoryStory.start("2.15");
      const { nc, session } = story.server;
      await createStream(nc, config);
      await story.publish("S", 10);
      const repository = key === "full" ? story.repository : await story.openWriteOnly();
      await using following = await Following.prepare(repository, session);
      // The follower holds at least the payloads.
      const hasRead = (count: number): Promise<void> =>
        eventually(() => assert.ok(following.follower.heldBytes >= count * 10_000));
      const publish = async (count: number): Promise<void> => {
        for (let left = count; left > 0; left--) await publishOne(nc, { subject: "S.a", payload: "x".repeat(10_000) });
      };
      await publish(20);
      await hasRead(20);
      const { messages } = await readStream(nc, "S");
      if (kind === "purged") await purgeStream(nc, "S", {});
      else await session.api.deleteStream("S");
      if (kind === "created-anew") await createStream(nc, config);
      if (kind !== "deleted") await publish(3);
      if (kind === "purged") await hasRead(23);
      following.run();
      await following.interrupted("S");
      assert.equal((await following.snapshot()).losses.length, 1);

      const [accident] = await (await Accidents.open(story.repository, session)).all().then(({ streams }) => streams);
      assert.deepEqual([accident?.kind, accident?.messages], [kind, 30]);
      const at = new Date(accident?.backup ?? "");
      assert.deepEqual((await momentOf(story.repository, "S", at)).warnings, []);
      await following.stop();
      await story.restore({ at, streams: ["S"] }, { ifExists: "merge" });
      const undone = [...(await readStream(nc, "S")).messages];
      assert.deepEqual([undone.slice(0, 30), undone.length], [[...messages], kind === "deleted" ? 30 : 33]);
      assert.deepEqual((await verifyRepository(story.repository, { share: 1 })).damages, []);
    });
  }
});

describe("a stream that is restored and filled again between two polls", { concurrency: true }, () => {
  for (const [how, written, deleted] of [
    ["up to the same sequence", 20, 0],
    ["beyond it, without the marked messages", 25, 15],
  ] as const) {
    it(`FO-4: ends its chain if it is filled ${how}`, async () => {
      await using story = await RepositoryStory.start("2.12");
      const { nc, session } = story.server;
      await createStream(nc, { name: "S", subjects: ["S.>"] });
      await story.publish("S", 10);
      const { snapshot } = await story.backUp();
      await story.publish("S", 20);
      await using following = await Following.prepare(story.repository, session);
      const { created } = await session.api.streamInfo("S");
      await session.api.deleteStream("S");
      await story.restore({ snapshot: snapshot.id });
      assert.equal((await session.api.streamInfo("S")).created, created);
      await story.publish("S", written);
      for (let seq = 30; seq > 30 - deleted; seq--) await deleteMessage(nc, "S", seq, false);
      following.run();
      assert.equal(await following.interrupted("S"), `the message at sequence ${30 - deleted} has changed`);
      assert.equal((await following.snapshot()).losses.length, 1);
      await following.stop();
      const { messages } = await readStream(nc, "S");
      assert.deepEqual([...(await story.restored({})).messages], [...messages]);
    });
  }
});

it(
  "FO-4: a backup that has listed a stream after a rollback reports it, although it is filled again",
  widens,
  async (t) => {
    await using story = await RepositoryStory.start("2.12");
    const { nc, session } = story.server;
    await createStream(nc, { name: "S", subjects: ["S.>"], max_msgs: 30 });
    await story.publish("S", 10);
    const { snapshot } = await story.backUp();
    await using following = await Following.start(story.repository, session);
    await story.publish("S", 20);
    await following.caughtUp("S");
    await following.stop();
    await session.api.deleteStream("S");
    await story.restore({ snapshot: snapshot.id });
    const listed = await session.api.streams();
    // The limit takes all messages that could show the rollback.
    await story.publish("S", 50);
    t.mock.method(session.api, "streams", async () => listed);
    assert.equal((await story.backUp()).losses.length, 1);
  },
);

/** Reads the stream now, under a time that is 4 s ahead. Returns a function that lets the backup end. */
async function beginLaterDatedBackup(story: RepositoryStory): Promise<() => ReturnType<RepositoryStory["backUp"]>> {
  const hasRead = Promise.withResolvers<void>();
  const mayEnd = Promise.withResolvers<void>();
  const slow = watchedStore(story.store, async ({ kind, name }, work) => {
    if (kind === "put" && name.startsWith("packs/")) await Promise.all([hasRead.resolve(), mayEnd.promise]);
    return await work();
  });
  // A store tells whole seconds, and a server may answer an earlier question later.
  const backup = story.backUp(await story.open({ ...slow, now: async () => new Date(Date.now() + 4_000) }));
  await hasRead.promise;
  return () => {
    mayEnd.resolve();
    return backup;
  };
}

describe("a backup beside a follower", { concurrency: true }, () => {
  it("FO-20: does not cut it off by a loss that the follower has gone on after", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { repository, server } = story;
    await createStream(server.nc, config);
    await story.publish("S", 100);
    await using following = await Following.start(repository, server.session, { expectPurges: ["S"] });
    await story.publish("S", 10);
    await following.caughtUp("S");
    await purgeStream(server.nc, "S", {});
    await following.caughtUp("S");
    assert.equal((await story.backUp()).losses.length, 1);
    await story.publish("S", 5);
    await following.caughtUp("S");
    const { messages, warnings } = await momentOf(repository, "S");
    assert.deepEqual([messages.length, warnings], [5, []]);
    assert.deepEqual((await verifyRepository(repository, { share: 1 })).damages, []);
  });

  it("FO-20: does not cut it off if it has a later time than the follower's start, and fewer messages", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { repository, server } = story;
    await createStream(server.nc, config);
    await story.publish("S", 10);
    const finish = await beginLaterDatedBackup(story);
    await story.publish("S", 10);
    await using following = await Following.start(repository, server.session);
    await finish();
    await story.publish("S", 5);
    await following.caughtUp("S");
    assert.deepEqual((await verifyRepository(repository, { share: 1 })).damages, []);
  });

  for (const order of ["before", "after"]) {
    it(
      `FO-20: does not hide the start of a quiet chain, if the follower learns of it ${order} that`,
      widens,
      async () => {
        await using story = await RepositoryStory.start("2.15");
        const { repository, server } = story;
        await createStream(server.nc, config);
        await story.publish("S", 3);
        await using following = await Following.start(repository, server.session);
        const early = performance.now();
        await server.session.api.deleteStream("S");
        await following.interrupted("S");
        await createStream(server.nc, config);
        await story.publish("S", 10);
        const began = performance.now();
        const startTime = new Date();
        const finish = await beginLaterDatedBackup(story);
        await story.publish("S", 10);
        // A slow machine must not give this backup the later time.
        const earlier = { ...watchedStore(story.store, (_, work) => work()), now: async () => startTime };
        const more = await story.backUp(await story.open(earlier));
        const fewer = await finish();
        assert.equal((await momentOf(repository, "S")).messages.length, 10);
        const backups = [[fewer, early] as const, [more, began] as const];
        const named = await nameAccounts([server.session]);
        for (const [backup, at] of order === "before" ? backups : backups.toReversed())
          await following.follower.learn(backup, named, at);
        await following.caughtUp("S");
        const { messages } = await momentOf(repository, "S");
        assert.equal(messages.length, 20);
        assert.deepEqual((await verifyRepository(repository, { share: 1 })).damages, []);
      },
    );
  }
});
