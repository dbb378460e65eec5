import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { after, before, describe, it } from "node:test";
import { runUntil } from "../../test/support/accidents/run-until.ts";
import { checkedJson } from "../../test/support/checked-json.ts";
import { ConsumerScene, type ConsumerStage, consumerStories } from "../../test/support/consumer-stories.ts";
import { eventually } from "../../test/support/eventually.ts";
import { Following, stateOf } from "../../test/support/following.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createConsumer, purgeStream } from "../../test/support/stream-setup.ts";
import { isLong, widens } from "../../test/support/tested-versions.ts";
import { UndoScene } from "../../test/support/undo-scene.ts";

describe("relight undo --consumer", () => {
  let story: RepositoryStory;
  let stage: ConsumerStage;

  before(async () => {
    // With a name, it counts as the same server through the proxy that kills.
    story = await RepositoryStory.start("2.15", { encrypted: false, name: "alone" });
    const { server, repository, store } = story;
    const flags = ["--repository", store.address, "--server", server.server.url];
    stage = { session: server.session, repository, flags, directory: server.directory, resets: true };
  });
  after(() => story[Symbol.asyncDispose]());

  for (const [name, play] of Object.entries(consumerStories).slice(0, isLong ? undefined : 2))
    it(`CU-04: ${name}`, () => play(stage));

  it(
    "CU-07: leaves the jobs of a queue finished, although a reset has begun the count of deliveries again",
    widens,
    async () => {
      const scene = await new UndoScene("QUEUE", story.server.session, story.repository).create({
        retention: "workqueue",
      });
      await createConsumer(scene.nc, "QUEUE", { durable_name: "ship" });
      const jobs = await scene.publish(30);
      await scene.consume("ship", 20);
      await scene.backUp();
      await scene.consume("ship", 4);
      await story.server.session.api.request("CONSUMER.RESET.QUEUE.ship", { seq: 25 });
      await scene.consume("ship", 2);
      assert.equal((await scene.mergeLatest()).status, "skipped");
      assert.deepEqual(await scene.texts(), jobs.slice(26));
    },
  );

  it("counts the backlog that an interest stream has dropped with a consumer, and prints the command for it", async () => {
    const scene = await new UndoScene("EVENTS", story.server.session, story.repository).create({
      retention: "interest",
    });
    await createConsumer(scene.nc, "EVENTS", { durable_name: "ship" });
    const events = await scene.publish(10);
    await scene.consume("ship", 4);
    await scene.backUp();
    await story.server.session.api.request("CONSUMER.DELETE.EVENTS.ship");
    await eventually(async () => assert.deepEqual(await scene.texts(), []));
    await createConsumer(scene.nc, "EVENTS", { durable_name: "ship" });
    await scene.publish(2);
    await scene.consume("ship", 2);
    await scene.backUp();
    const home = await mkdtemp(story.server.path("home-"));
    const { code, stdout } = await runRelight(home, ["undo", "EVENTS", "--consumer", "ship", ...stage.flags]);
    assert.equal(code, 3);
    const [, at = ""] =
      /Up to 6 messages cannot be delivered[\s\S]*relight undo EVENTS --at (\S+)/.exec(stdout) ?? assert.fail(stdout);
    assert.equal((await runRelight(home, ["undo", "EVENTS", "--at", at, "--yes", ...stage.flags])).code, 0);
    assert.deepEqual(await scene.consumeAll("ship", 6), events.slice(4));
  });

  it("takes the position that a follower has seen last", widens, async () => {
    const scene = await ConsumerScene.open("FOLLOWED", stage);
    const followedPosition = async (): Promise<number | undefined> => {
      const { entry } = await stateOf(story.repository, "FOLLOWED");
      const { consumers } = await story.repository.readRecord(entry.record);
      return consumers.find(({ name }) => name === "ship")?.ack_floor.stream_seq;
    };
    {
      await using _following = await Following.start(story.repository, story.server.session);
      await scene.consume("ship", 6);
      await scene.send(1);
      await eventually(async () => assert.equal(await followedPosition(), 26), 100);
      await scene.delete("ship");
      await scene.apply("ship");
      await scene.send(1);
      await eventually(async () => assert.equal(await followedPosition(), 0), 100);
    }
    await scene.backUp();
    await scene.undoShip();
    assert.deepEqual(await scene.consumeAll("ship", 6), scene.sent.slice(26));
  });

  it("CU-07: is finished by the stream's undo after a kill, and neither brings back a message nor ends a loss", async () => {
    const scene = await ConsumerScene.open("KILLED", stage);
    await purgeStream(scene.nc, "KILLED", { seq: 19 });
    await scene.delete("ship");
    await scene.apply("ship", { deliver_policy: "new" });
    const words = ["undo", "KILLED", "--consumer", "ship", "--yes", ...stage.flags];
    const command = { home: await mkdtemp(story.server.path("home-")), words, port: story.server.server.port };
    const { signal, stderr } = await runUntil({ after: "delete", requests: 0, isSent: true }, command);
    assert.equal(signal, "SIGKILL", stderr);
    const other = await scene.relight(1, "undo", "KILLED", "--consumer", "bill", "--yes");
    assert.match(other.stderr, /another undo or merge of .* has not finished/);
    await scene.relight(0, "undo", "KILLED", "--yes");
    assert.deepEqual(await scene.texts(), scene.sent.slice(18));
    assert.deepEqual(await scene.consumeAll("ship", 10), scene.sent.slice(20));
    assert.match((await scene.relight(0, "backup", "KILLED")).stdout, /LOSS .*KILLED lost data/);
    await scene.relight(0, "undo", "KILLED", "--yes");
    assert.deepEqual(await scene.texts(), scene.sent);
  });

  it(
    "CU-07: does not hide a purge by the record of a reset, and says what the stream no longer has",
    widens,
    async () => {
      const scene = await ConsumerScene.open("PURGED", stage);
      await purgeStream(scene.nc, "PURGED", { seq: 26 });
      await scene.delete("ship");
      const json = checkedJson(story.server.directory, () => "undo");
      await json(0, "undo", ...stage.flags);
      await json(0, "undo", "PURGED", "--consumer", "ship", "--dry-run", ...stage.flags);
      assert.match(
        await scene.undoShip(),
        /5 messages cannot be delivered[\s\S]*relight undo PURGED --consumer ship --missed --at [\s\S]*Not restored \(still in a backup\):\n +PURGED: 25 messages/,
      );
      assert.match((await scene.relight(16, "backup", "PURGED")).stdout, /relight undo .*PURGED/);
      assert.match(
        (await scene.relight(1, "undo", "PURGED", "--consumer", "shop")).stderr,
        /Available consumers: .*ship/,
      );
    },
  );
});
