import assert from "node:assert/strict";
import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../../test/support/eventually.ts";
import { Following, momentOf } from "../../../test/support/following.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { createStream, deleteMessage } from "../../../test/support/stream-setup.ts";
import { testedCases, widens } from "../../../test/support/tested-versions.ts";
import type { Session } from "../../jetstream/session.ts";
import { latestStates } from "../../repository/log/latest-followed.ts";
import { Repository } from "../../repository/repository.ts";
import { latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { Accidents } from "../../restore/choose/find-accidents.ts";

const publish = ({ api }: Session, payload: string, count: number): Promise<unknown> =>
  publishAll(
    api.connection,
    Array.from({ length: count }, () => ({ subject: "S", payload })),
  );

const payloads = async (repository: Repository, at?: Date): Promise<Record<string, number | undefined>> => {
  const { messages } = await momentOf(repository, "S", at);
  return Object.fromEntries(
    [...Map.groupBy(messages, (one) => one.split(" ")[2])].map(([key, own]) => [key, own.length]),
  );
};

/** Restarts the server with an earlier copy of its store. */
async function rollBack({ server: { server, session } }: RepositoryStory, storeCopy: string): Promise<void> {
  await server.kill();
  await rm(server.storeDirectory, { recursive: true });
  await cp(storeCopy, server.storeDirectory, { recursive: true });
  await server.launch();
  await eventually(() => session.api.streamInfo("S"));
}

describe("the server's word for a chain", () => {
  it("FO-18: a chain that lags behind a backup does not continue it after a rollback", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { server, session, nc } = story.server;
    await createStream(nc, { name: "S", subjects: ["S"] });
    await publish(session, "a", 10);
    const older = story.server.path("older");
    await cp(server.storeDirectory, older, { recursive: true });
    await using following = await Following.prepare(story.repository, session);
    await publish(session, "b", 50);
    await following.snapshot();

    await rollBack(story, older);
    await publish(session, "c", 80);
    assert.match(await following.run().interrupted("S"), /message at sequence .* has changed/);
    assert.deepEqual(await payloads(story.repository), { a: 10, b: 50 });
  });

  for (const [refill, key] of testedCases<readonly [number, string]>(
    [[50, "full"]],
    [0, "write-only"],
    [80, "write-only"],
  )) {
    it(`FO-4, FO-18: a rollback of 50 messages, and ${refill} others in their place, under a ${key} key`, async () => {
      await using story = await RepositoryStory.start("2.15");
      const { server, session, nc } = story.server;
      await createStream(nc, { name: "S", subjects: ["S"] });
      await publish(session, "a", 10);
      const older = story.server.path("older");
      await cp(server.storeDirectory, older, { recursive: true });
      const far = await story.server.through({}, "2s");
      const repository = key === "full" ? story.repository : await story.openWriteOnly();
      await using following = await Following.start(repository, far.session);
      await publish(session, "b", 50);
      await following.caughtUp("S");

      // The follower sees the server again only when that has its other history.
      far.proxy.stall();
      await rollBack(story, older);
      await publish(session, "c", refill);
      far.proxy.resume();

      assert.match(
        await following.interrupted("S"),
        /rolled back|message at sequence .* has changed|newest backed-up messages are no longer on the server/,
      );
      assert.deepEqual(await payloads(story.repository), { a: 10, b: 50 });
      const [last] = (await latestStates(repository, await latestEntries(repository))).values();
      assert.equal(last?.end?.wentBack, true);
      const { snapshot } = await following.snapshot();
      assert.deepEqual(
        snapshot.unexpected.map(({ code }) => code),
        ["went-back"],
      );
      await publish(session, "c", 1);
      await following.caughtUp("S");
      assert.deepEqual(await payloads(story.repository), { a: 10, c: refill + 1 });
      const [accident] = await (await Accidents.open(story.repository, session)).all().then(({ streams }) => streams);
      assert.deepEqual(await payloads(story.repository, new Date(accident?.backup ?? "")), { a: 10, b: 50 });
      assert.deepEqual((await following.snapshot()).snapshot.unexpected, []);
    });
  }

  it("FO-4: a restore that changes only which message is deleted ends the chain", widens, async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    await createStream(nc, { name: "S", subjects: ["S"] });
    await publish(session, "a", 100);
    const far = await story.server.through({}, "30s");
    await using following = await Following.start(story.repository, far.session);
    const { id } = (await story.repository.snapshots())[0] ?? assert.fail();
    await deleteMessage(nc, "S", 3, false);
    await following.caughtUp("S");
    await sleep(2_000);
    far.proxy.stall();
    await story.restore({ snapshot: id }, { ifExists: "replace" });
    await deleteMessage(nc, "S", 7, false);
    far.proxy.resume();
    assert.match(await following.interrupted("S"), /unexpected message appeared at sequence 3/);
  });

  it(
    "FO-16: waits neither for a list that does not come, nor for a request that an election has lost",
    widens,
    async (t) => {
      await using story = await StoryCluster.start("2.15");
      const { session } = story;
      const repository = await Repository.init(new DiskStore(join(story.directory, "repository")), undefined);
      await createStream(session.api.connection, {
        name: "S",
        subjects: ["S"],
        num_replicas: 3,
        retention: "workqueue",
      });
      await using following = await Following.start(repository, session);
      await eventually(() => assert.ok(following.events.some(({ kind }) => kind === "following")));
      const never = (): Promise<never> => new Promise(() => {});
      const lists = t.mock.method(session.api, "streams", never);
      await eventually(() => assert.equal(lists.mock.callCount(), 1));
      t.mock.method(session.api, "streamInfo", never, { times: 1 });
      await publish(session, "a", 3);
      await eventually(async () => assert.deepEqual(await payloads(repository), { a: 3 }), 200);
    },
  );

  it("FO-16: replaces a consumer that the server has removed, before its heartbeats are missed", async (t) => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    await createStream(nc, { name: "S", subjects: ["S"], max_msgs_per_subject: 1 });
    const requests = t.mock.method(session.api, "request");
    const tails = (): readonly Promise<unknown>[] =>
      requests.mock.calls.flatMap(({ arguments: [, body], result }) =>
        JSON.stringify(body)?.includes('"idle_heartbeat":5000000000') && result ? result : [],
      );
    await using following = await Following.start(story.repository, session);
    await publish(session, "a", 1);
    await following.caughtUp("S");
    const before = tails().length;
    await session.api.request(`CONSUMER.DELETE.S.${((await tails().at(-1)) as { name: string }).name}`);
    for (let step = 0; tails().length === before; step++) {
      assert.ok(step < 6, "the consumer is not replaced");
      await publish(session, "b", 1);
      await following.caughtUp("S");
    }
  });

  it("FO-4: goes on after changes of leader, with a replica that is down, and after the leader is killed", async () => {
    await using story = await StoryCluster.start("2.15");
    const { session, cluster } = story;
    const { api } = session;
    const repository = await Repository.init(new DiskStore(join(story.directory, "repository")), undefined);
    await createStream(api.connection, { name: "S", subjects: ["S"], num_replicas: 3 });
    await eventually(() => publish(session, "a", 1));
    await using following = await Following.start(repository, session);
    const leader = (): Promise<string> =>
      eventually(async () => (await api.streamInfo("S")).cluster?.leader ?? assert.fail("no leader"));
    const goOn = async (payload: string): Promise<void> => {
      await leader();
      await eventually(() => publish(session, payload, 1));
      await publish(session, payload, 99);
      await following.caughtUp("S");
    };
    await goOn("b");
    await api.request("STREAM.LEADER.STEPDOWN.S");
    await goOn("c");
    const killed = cluster.node(await leader());
    await killed.kill();
    await goOn("d");
    await killed.launch();
    await goOn("e");
    const { state } = await api.streamInfo("S");
    const { messages, warnings } = await momentOf(repository, "S");
    assert.equal(messages.length, state.messages);
    assert.match(messages.map((one) => one.at(-1)).join(""), /^a+b{100,}c{100,}d{100,}e{100,}$/);
    assert.deepEqual(warnings, []);
    assert.equal((await repository.snapshots()).length, 1);
  });
});
