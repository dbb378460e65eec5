import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../../test/support/eventually.ts";
import { Following, stateOf } from "../../../test/support/following.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { createStream, deleteMessage } from "../../../test/support/stream-setup.ts";
import { testedVersions, widens } from "../../../test/support/tested-versions.ts";
import { identifyAsRelight } from "../../jetstream/client-language.ts";
import type { Session } from "../../jetstream/session.ts";
import { Repository } from "../../repository/repository.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import type { ConfirmedStream } from "./follower-options.ts";
import { SilentPoll } from "./silent-poll.ts";

identifyAsRelight();

const recorder = { name: "AUDIT", subjects: ["$JS.EVENT.ADVISORY.>"] };
const names = ["A", "B", "C", "D"];

/** No list comes by itself, so a test passes only if something else has noticed its change. */
const listNever = (test: TestContext) =>
  test.mock.getter(SilentPoll.prototype, "listEveryMs", () => Number.POSITIVE_INFINITY);

async function fill(story: RepositoryStory): Promise<void> {
  await createStream(story.server.nc, recorder);
  for (const name of names) {
    await createStream(story.server.nc, { name, subjects: [`${name}.>`] });
    await story.publish(name, 50);
  }
}

/** Waits until three polls have passed without an advisory of any kind. */
async function untilSilent({ api }: Session): Promise<void> {
  const lastSequence = async (): Promise<number> => {
    const last = await api.request<{ message: { seq: number } }>("STREAM.MSG.GET.AUDIT", { last_by_subj: ">" });
    return last.message.seq;
  };
  await eventually(async () => {
    const before = await lastSequence();
    await sleep(3_200);
    assert.equal(await lastSequence(), before);
  });
}

const storedThrough = (repository: Repository, stream: string, sequence: number): Promise<void> =>
  eventually(async () => assert.ok((await stateOf(repository, stream)).entry.lastSequence >= sequence), 100);

describe("following an account in which a stream records audit events", () => {
  for (const version of testedVersions(["2.15"], "2.10")) {
    it(`FO-32: ${version}: idle streams cause no events and stay confirmed, and changes are noticed`, async (test) => {
      listNever(test);
      await using story = await RepositoryStory.start(version);
      const { repository, server } = story;
      const { nc, session } = server;
      await fill(story);
      let confirmed: readonly ConfirmedStream[] = [];
      const onConfirmed = async (streams: readonly ConfirmedStream[]): Promise<void> => {
        confirmed = streams;
      };
      await using following = await Following.start(repository, session, { onConfirmed });
      await untilSilent(session);
      const confirmedAt = (name: string): string => confirmed.find(({ key }) => key.endsWith(`/${name}`))?.at ?? "";
      const now = new Date().toISOString();
      await eventually(() => assert.ok(names.every((name) => confirmedAt(name) > now)));
      assert.ok(confirmedAt("AUDIT") < now, "a stream with unsaved messages is not confirmed");
      assert.deepEqual(following.follower.suspects, []);

      // Another client's event must not wait, although it lies between Relight's own.
      const { seq } = (await nc.request("$JS.EVENT.ADVISORY.API", "{}")).json<{ seq: number }>();
      await session.api.streamInfo("A");
      await storedThrough(repository, "AUDIT", seq);

      await story.publish("A", 1);
      await storedThrough(repository, "A", 51);
      await session.api.updateStream({ ...(await session.api.streamInfo("B")).config, description: "changed" });
      await eventually(async () => {
        const record = await repository.readRecord((await stateOf(repository, "B")).entry.record);
        assert.equal(record.config.description, "changed");
      }, 100);
      await untilSilent(session);
      await createStream(nc, { name: "E", subjects: ["E"] });
      await eventually(() => assert.ok(following.follower.waiting.some(({ key }) => key.endsWith("/E"))));
    });
  }

  it("FO-32: a removed last message and a purge are noticed without a regular list", async (test) => {
    listNever(test);
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    await fill(story);
    await using following = await Following.start(story.repository, session);
    await untilSilent(session);
    await deleteMessage(nc, "A", 50, false);
    await following.caughtUp("A");
    await story.publish("A", 1);
    await following.caughtUp("A");
    await session.api.request("STREAM.PURGE.B");
    assert.match(await following.interrupted("B"), /lost messages/);
  });

  it("FO-32: the next list finds a deleted older message, and dates it after the list before", async (test) => {
    const listEvery = listNever(test);
    await using story = await RepositoryStory.start("2.15");
    const { repository, server } = story;
    await fill(story);
    await using following = await Following.start(repository, server.session);
    await untilSilent(server.session);
    const deletedAt = Date.now();
    await deleteMessage(server.nc, "A", 7, false);
    await untilSilent(server.session);
    const polledAt = Date.now() - 2_500;
    listEvery.mock.restore();
    test.mock.getter(SilentPoll.prototype, "listEveryMs", () => 1_000);
    await story.publish("B", 1);
    await following.caughtUp("A");
    await following.caughtUp("B");
    const log = await repository.log.read(() => true);
    const startOf = (name: string) => log.chains.get(`$G/${name}`)?.flat().at(-1)?.seen?.from ?? Number.NaN;
    assert.ok(startOf("A") <= deletedAt);
    assert.ok(startOf("B") > Math.max(deletedAt, polledAt));
  });

  it("FO-32: acknowledgements are covered without a regular list", async (test) => {
    listNever(test);
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    await fill(story);
    const config = { durable_name: "W", ack_policy: "explicit" };
    await session.api.request("CONSUMER.CREATE.A.W", { stream_name: "A", config });
    await using following = await Following.start(story.repository, session);
    await eventually(() => assert.equal(following.events.length, names.length + 1));
    await sleep(3_000);
    nc.subscribe("worker", { callback: (_error, message) => void message.respond() });
    nc.publish("$JS.API.CONSUMER.MSG.NEXT.A.W", "", { reply: "worker" });
    await eventually(async () => {
      const log = await story.repository.log.read(() => true);
      const states = log.chains.get("$G/A")?.flat() ?? [];
      assert.ok(states.some(({ seen }) => seen?.consumers?.[0]?.ack_floor.stream_seq === 1));
      assert.equal(states.at(-1)?.seen?.uncoveredFrom, undefined);
    }, 100);
  });

  const restrictions = {
    "get messages": '{publish: {deny: "$JS.API.STREAM.MSG.GET.*"}}',
    "hear advisories": '{subscribe: {allow: "_INBOX.>"}}',
  };
  for (const [what, permissions] of Object.entries(restrictions)) {
    it(`FO-32: a user who may not ${what} keeps the lists`, async (test) => {
      listNever(test);
      const users = `[{user: all, password: all}, {user: few, password: few, permissions: ${permissions}}]`;
      const config = `accounts: {A: {jetstream: enabled, users: ${users}}}\nno_auth_user: all`;
      await using story = await RepositoryStory.start("2.15", { config });
      await fill(story);
      await using session = await openTestSession(story.server.server.url.replace("//", "//few:few@"));
      await using following = await Following.start(story.repository, session);
      await sleep(4_000);
      await deleteMessage(story.server.nc, "A", 7, false);
      await following.caughtUp("A");
      assert.ok(following.events.every(({ kind }) => kind === "following"));
    });
  }

  it("FO-32: an account without such a stream is never polled for last messages", async (test) => {
    const polls = test.mock.method(SilentPoll.prototype, "poll");
    await using story = await RepositoryStory.start("2.15");
    await createStream(story.server.nc, { name: "A", subjects: ["A.>", "$JS.EVENT.ADVISORY.CONSUMER.>"] });
    await story.publish("A", 5);
    await using following = await Following.start(story.repository, story.server.session);
    await sleep(3_000);
    await story.publish("A", 1);
    await following.caughtUp("A");
    assert.equal(polls.mock.callCount(), 0);
  });

  for (const version of ["2.15", "2.10"]) {
    it(`FO-32: ${version}: in a cluster, a message is noticed after a change of leader`, widens, async (test) => {
      listNever(test);
      await using story = await StoryCluster.start(version);
      const { api } = story.session;
      const repository = await Repository.init(new DiskStore(join(story.directory, "repository")), undefined);
      await createStream(api.connection, { ...recorder, num_replicas: 3 });
      for (const name of names) {
        await createStream(api.connection, { name, subjects: [name], num_replicas: 3 });
        await eventually(() => api.connection.request(name, "one"));
      }
      await using following = await Following.start(repository, story.session);
      await untilSilent(story.session);
      await api.request("STREAM.LEADER.STEPDOWN.A");
      await eventually(() => api.connection.request("A", "two"));
      await following.caughtUp("A");
    });
  }
});
