import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RawBucket } from "../../../test/support/bucket-clients.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { Following, momentOf, stateOf, valuesIn } from "../../../test/support/following.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { createStream, deleteMessage } from "../../../test/support/stream-setup.ts";
import { testedVersions, widens } from "../../../test/support/tested-versions.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { Repository } from "../../repository/repository.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { FollowedAccount } from "./followed-account.ts";
import { ListPace } from "./list-pace.ts";

/** As in an account of very many streams: no list comes by itself while the test runs. */
function listRarely(test: TestContext): void {
  test.mock.getter(ListPace.prototype, "quietTicks", () => 3_600);
  test.mock.method(FollowedAccount.prototype, "glance", () => {});
}

describe("following an account that is listed rarely", () => {
  for (const version of testedVersions(["2.15"], "2.10")) {
    it(`FO-14: ${version}: the account's size and advisories lead to each change`, async (test) => {
      listRarely(test);
      await using story = await RepositoryStory.start(version);
      const { repository, server } = story;
      const { nc, session } = server;
      const { api } = session;
      for (const name of ["A", "B", "C", "D"]) {
        await createStream(nc, { name, subjects: [`${name}.>`] });
        await story.publish(name, 50);
      }
      await using following = await Following.start(repository, session);
      await eventually(() => assert.equal(following.events.length, 4));
      const lists = test.mock.method(api, "streams");
      await eventually(async () => {
        lists.mock.resetCalls();
        await sleep(2_200);
        assert.equal(lists.mock.callCount(), 0);
      });

      const recordOf = async (name: string) =>
        await repository.readRecord((await stateOf(repository, name)).entry.record);
      await api.updateStream({ ...(await api.streamInfo("C")).config, description: "changed" });
      const config = { durable_name: "NEW", ack_policy: "explicit" };
      await api.request("CONSUMER.DURABLE.CREATE.D.NEW", { stream_name: "D", config });
      await eventually(async () => {
        assert.equal((await recordOf("C")).config.description, "changed");
        assert.equal((await recordOf("D")).consumers.length, 1);
      }, 200);
      assert.equal(lists.mock.callCount(), 0);

      await story.publish("A", 1);
      await following.caughtUp("A");
      await deleteMessage(nc, "B", 7, false);
      await following.caughtUp("B");
      await api.request("STREAM.PURGE.C");
      assert.match(await following.interrupted("C"), /lost messages/);
      await createStream(nc, { name: "E", subjects: ["E"] });
      await eventually(() => assert.ok(following.follower.waiting.some(({ key }) => key.endsWith("/E"))));
    });
  }

  it("FO-14: a user who may ask for neither is promised only the lists, and gets those", async (test) => {
    test.mock.getter(ListPace.prototype, "quietTicks", () => 3);
    test.mock.method(FollowedAccount.prototype, "glance", () => {});
    const permissions = '{publish: {deny: "$JS.API.INFO"}, subscribe: {allow: "_INBOX.>"}}';
    const users = `[{user: all, password: all}, {user: few, password: few, permissions: ${permissions}}]`;
    const config = `accounts: {A: {jetstream: enabled, users: ${users}}}\nno_auth_user: all`;
    await using story = await RepositoryStory.start("2.15", { config });
    await createStream(story.server.nc, { name: "S", subjects: ["S.>"] });
    await using session = await openTestSession(story.server.server.url.replace("//", "//few:few@"));
    await using following = await Following.start(story.repository, session);
    await story.publish("S", 1);
    await following.caughtUp("S");
    await eventually(() => {
      const promise = following.events.at(-1);
      assert.equal(promise?.kind === "following" && promise.sizeWithinMs, 3_000);
    });
    assert.ok(following.events.every(({ kind }) => kind === "following"));
  });

  it(
    "FO-14: the size of a cluster's account leads to a message, whichever servers have its stream",
    widens,
    async (test) => {
      listRarely(test);
      await using story = await StoryCluster.start("2.15");
      const { api } = story.session;
      const repository = await Repository.init(new DiskStore(join(story.directory, "repository")), undefined);
      const replicas = Object.entries({ A: 1, B: 1, C: 3 });
      for (const [name, num_replicas] of replicas) {
        await createStream(api.connection, { name, subjects: [name], num_replicas });
      }
      await using following = await Following.start(repository, story.session);
      await eventually(() => assert.equal(following.events.length, 3));
      for (const [name] of replicas) {
        await eventually(() => api.connection.request(name, "one"));
        await following.caughtUp(name);
      }
    },
  );
});

describe("the first snapshot", () => {
  it("FO-15: misses no value that is overwritten while it is stored", async () => {
    await using story = await RepositoryStory.start("2.15");
    const bucket = await RawBucket.create(story.server.nc, "B");
    await bucket.put("k", "first");
    const moments: Date[] = [];
    let packs = 0;
    const store = watchedStore(story.store, async ({ kind, name }, work) => {
      // The bucket has been read by the time of the first pack.
      const isFirstPack = kind === "put" && name.startsWith("packs/") && packs++ === 0;
      for (let value = 0; isFirstPack && value < 4; value++) {
        await bucket.put("k", `v${value}`);
        moments.push(new Date(await story.moment()));
        // A server skips a value that is overwritten before it is sent.
        await sleep(200);
      }
      return await work();
    });
    await using following = await Following.start(story.repository.through(store), story.server.session);
    await following.caughtUp("KV_B");
    const values = await Array.fromAsync(
      moments,
      async (at) => valuesIn(await momentOf(story.repository, "KV_B", at)).k,
    );
    assert.deepEqual(values, ["v0", "v1", "v2", "v3"]);
  });

  it("FO-15: takes no value of a bucket that was replaced before the snapshot read it", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    const old = await RawBucket.create(nc, "B");
    await old.putAll({ a: "old", b: "old", c: "old" });
    let calls = 0;
    const store = watchedStore(story.store, async (_call, work) => {
      if (calls++ > 0) return await work();
      await old.putAll({ d: "old", e: "old" });
      await sleep(200);
      await session.api.deleteStream("KV_B");
      await (await RawBucket.create(nc, "B")).putAll({ a: "new", b: "new", c: "new" });
      return await work();
    });
    await using following = await Following.start(story.repository.through(store), session);
    await nc.request("$KV.B.d", "new");
    await following.caughtUp("KV_B");
    assert.deepEqual(valuesIn(await momentOf(story.repository, "KV_B")), { a: "new", b: "new", c: "new", d: "new" });
  });
});
