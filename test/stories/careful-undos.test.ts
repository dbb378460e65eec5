import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RelightError } from "../../src/errors.ts";
import type { ConsumerInfo } from "../../src/jetstream/api-types.ts";
import { RealClient } from "../support/clients/real-client.ts";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { answer, fetchMessages } from "../support/pull.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { createConsumer, deleteMessage, purgeStream } from "../support/stream-setup.ts";
import { needs29, widens } from "../support/tested-versions.ts";
import { mergeOf, UndoScene } from "../support/undo-scene.ts";
import { UndoStage } from "../support/undo-stage.ts";
import { watchedStore } from "../support/watched-store.ts";

describe("what an undo says, and what it leaves alone", () => {
  let stage: UndoStage;
  before(async () => {
    stage = await UndoStage.start({ version: "2.15" });
  });
  after(() => stage[Symbol.asyncDispose]());

  async function backedUp(name: string, consumer?: object): Promise<string[]> {
    await stage.create(name);
    if (consumer) await createConsumer(stage.nc, name, { durable_name: "work", ...consumer });
    const old = await stage.publish(`${name}.old`, "old", 20);
    await stage.expect(0, "backup", name);
    return old;
  }
  /** The words of the command that follows a text. */
  const commandAfter = (text: string, said: string): string[] =>
    new RegExp(`${text}\\s+relight (.*?)(?: -r | --repository | --server |\n)`).exec(said)?.[1]?.split(" ") ??
    assert.fail(said);
  const rollbackIn = (said: string): string[] =>
    commandAfter("\\(deletes newer messages\\), preview first:", said).filter((word) => word !== "--dry-run");
  const consumerOf = (name: string): Promise<ConsumerInfo> => jsRequest(stage.nc, `CONSUMER.INFO.${name}.work`);

  it("tells what a swap does, which settings differ, and a way back that works", async () => {
    await backedUp("A");
    await purgeStream(stage.nc, "A");
    await jsRequest(stage.nc, "STREAM.UPDATE.A", { ...(await stage.info("A")).config, max_msgs: 1_000 });
    await createConsumer(stage.nc, "A", { name: "tail", deliver_policy: "new", inactive_threshold: 600e9 });
    const fresh = await stage.publish("A.new", "new", 2);
    const said = await stage.expect(0, "undo", "A", "--yes", "--verbose");
    assert.match(said, /deleted and rebuilt.*consumers will wait.*max_msgs.*--append/s);
    assert.doesNotMatch(said, /Consumer "tail"/);
    await stage.expect(0, ...rollbackIn(said));
    assert.deepEqual(await stage.texts("A"), fresh);
  });

  for (const retention of ["interest", "limits"]) {
    it(`warns of late acknowledgements where a swap renumbers the messages of ${retention}`, widens, async () => {
      const begin = async (prefix: string): Promise<void> => {
        await stage.create(retention, { retention });
        await createConsumer(stage.nc, retention, { durable_name: "work" });
        await stage.publish(`${retention}.a`, prefix, 3);
      };
      await begin("old");
      await stage.expect(0, "backup", retention);
      await jsRequest(stage.nc, `STREAM.DELETE.${retention}`);
      await begin("new");
      await fetchMessages(stage.nc, retention, "work", 1);
      const plan = (...flags: string[]) => stage.expect(0, "undo", retention, "--dry-run", "--verbose", ...flags);
      assert.match(await plan(), /will wait up to 40 s for acknowledgements on consumer "work"/);
      assert.match(await plan("--no-append"), /stop consumer applications first.*--append/s);
    });
  }

  it("says that a replacement leaves an ordered reader ahead of its stream", widens, async () => {
    await backedUp("AHEAD");
    await stage.publish("AHEAD.new", "new", 2);
    const plan = (): Promise<string> =>
      stage.expect(0, "restore", "latest", "AHEAD", "--if-exists", "replace", "--dry-run");
    assert.doesNotMatch(await plan(), /restart ordered/);
    using _reader = await RealClient.start("go ordered", stage.url, "AHEAD");
    await eventually(async () => assert.equal((await stage.info("AHEAD")).state.consumer_count, 1));
    assert.match(await plan(), /restart ordered consumers and watchers.* up to sequence 22/);
  });

  it("warns of a message that was erased", widens, async () => {
    await backedUp("B");
    await deleteMessage(stage.nc, "B", 7, true);
    assert.match(
      await stage.expect(0, "undo", "B", "--dry-run"),
      /warning: 1 message \(sequence 7\) was deleted individually/,
    );
  });

  it("names the accident if the time is after it", widens, async () => {
    const old = await backedUp("C");
    await purgeStream(stage.nc, "C");
    await stage.expect(16, "backup", "C");
    await sleep(5);
    const said = await stage.expect(0, "undo", "C", "--at", new Date().toISOString(), "--yes");
    assert.match(said, /no messages to restore.*C lost messages after the backup/s);
    await stage.expect(0, ...commandAfter("earlier time:", said), "--yes");
    assert.deepEqual(await stage.texts("C"), old);
  });

  it("gives advice that works if a successor has the subjects", widens, async () => {
    const old = await backedUp("D");
    await jsRequest(stage.nc, "STREAM.DELETE.D");
    await stage.create("D_V2", { subjects: ["D.>"] });
    await stage.expect(0, ...commandAfter("with no subjects:", await stage.expect(1, "undo", "D", "--yes")));
    assert.deepEqual(await stage.texts("D_OLD"), old);
    await stage.expect(16, "backup", "D_V2");
  });

  it("keeps the position of a durable consumer in memory", widens, async () => {
    await backedUp("E", { mem_storage: true });
    await answer(stage.nc, await fetchMessages(stage.nc, "E", "work", 20));
    await stage.expect(0, "backup", "E");
    await purgeStream(stage.nc, "E");
    const said = await stage.expect(0, "undo", "E", "--yes");
    assert.deepEqual([said.match(/upload complete/g)?.length, (await consumerOf("E")).num_pending], [1, 0]);
  });

  it("MG-40: gives a consumer its settings back after a kill, and in a restore of the safety snapshot", async () => {
    await backedUp("F", { description: "mine", max_expires: 60e9 });
    await answer(stage.nc, await fetchMessages(stage.nc, "F", "work", 1));
    await purgeStream(stage.nc, "F");
    const settings = async (): Promise<unknown[]> => {
      const { config } = await consumerOf("F");
      return [config.description, config.max_expires];
    };
    await stage.kill(({ text }) => text.includes("held by a swap"), "undo", "F", "--yes");
    await eventually(async () => assert.equal((await settings())[1], 1e6));
    assert.match(
      await stage.expect(0, "stream", "info", "F"),
      /consumers are not receiving messages.*interrupted.*relight undo F/s,
    );
    assert.match(await stage.expect(16, "backup", "F"), /F: clients are blocked by an unfinished restore/);
    assert.match((await stage.run("status")).said, /relight undo \S*F/);
    const said = await stage.expect(0, "undo", "F", "--yes", "--verbose");
    assert.deepEqual(await settings(), ["mine", 60e9]);
    await stage.expect(0, ...rollbackIn(said));
    assert.deepEqual(await settings(), ["mine", 60e9]);
  });

  it("MG-40, MG-58: waits for a client that has gone, and Ctrl-C ends only that wait", async () => {
    await backedUp("G", { deliver_subject: "to.g" });
    await purgeStream(stage.nc, "G");
    const client = stage.nc.subscribe("to.g", { callback: () => {} });
    stage.nc.subscribe("$JS.API.STREAM.DELETE.G", { max: 1, callback: () => client.unsubscribe() });
    await eventually(async () => assert.equal((await consumerOf("G")).push_bound, true));
    assert.match(
      await stage.withoutWaiting("undo", "G", "--yes"),
      /clients of consumer "work" may pause.*could not confirm that clients of consumer "work" resumed/s,
    );
  });
});

it(
  "MG-40: the plans of an undo and a replacement say what the user's permissions rule out for workers",
  widens,
  async () => {
    const limited = [
      { user: "silent", password: "secret", permissions: { publish: { deny: ["$JS.API.CONSUMER.CREATE.S.work"] } } },
    ];
    const accounts = [{ name: "APP", jetstream: true, users: [{ user: "app", password: "secret" }, ...limited] }];
    await using stage = await UndoStage.start({ version: "2.15", accounts, noAuthUser: "app" });
    await stage.create("S");
    await createConsumer(stage.nc, "S", { durable_name: "work" });
    await stage.publish("S.old", "old", 5);
    await stage.expect(0, "backup");
    await purgeStream(stage.nc, "S");
    stage.nc.subscribe("worker", { callback: () => {} });
    stage.nc.publish("$JS.API.CONSUMER.MSG.NEXT.S.work", "1", { reply: "worker" });
    await eventually(async () => assert.equal((await jsRequest(stage.nc, "CONSUMER.INFO.S.work")).num_waiting, 1));
    for (const words of ["undo S", "restore latest --if-exists replace"]) {
      const planFor = (user: string): Promise<string> =>
        stage.expect(0, ...words.split(" "), "--dry-run", "--user", user, "--password", "secret");
      assert.match(await planFor("silent"), /consumer "work" may stall until they are restarted.*no permission/);
      const plan = await planFor("app");
      assert.doesNotMatch(plan, /may stall|permission/);
      assert.match(plan, /restart workers of consumer "work"/);
    }
  },
);

it("an undo keeps the position of an in-memory consumer on an older server", widens, async () => {
  await using stage = await UndoStage.start({ version: "2.10" });
  await stage.create("S");
  await createConsumer(stage.nc, "S", { durable_name: "work", mem_storage: true });
  await stage.publish("S.old", "old", 20);
  await answer(stage.nc, await fetchMessages(stage.nc, "S", "work", 20));
  await stage.expect(0, "backup");
  await purgeStream(stage.nc, "S");
  assert.match(await stage.expect(0, "undo", "S", "--yes"), /restored messages?, no duplicates/);
  const { config, num_pending } = await jsRequest<ConsumerInfo>(stage.nc, "CONSUMER.INFO.S.work");
  assert.deepEqual([config.mem_storage, num_pending], [true, 0]);
});

it("an undo on 2.9 refuses a stream that cannot be blocked, and can append to it", needs29, async () => {
  await using stage = await UndoStage.start({ version: "2.9" });
  await stage.create("S", { republish: { src: "S.>", dest: "again.>" } });
  const old = await stage.publish("S.old", "old", 20);
  await stage.expect(0, "backup");
  await purgeStream(stage.nc, "S");
  assert.match(await stage.expect(1, "undo", "S", "--yes"), /republish\.src.*--append/s);
  assert.match(await stage.expect(0, "undo", "S", "--yes", "--append"), /subscribers of "again\.>" will receive/);
  assert.deepEqual(await stage.texts("S"), old);
});

it(
  "an undo from a repository that may only be read needs a directory, and an append keeps its receipts",
  widens,
  async () => {
    await using story = await RepositoryStory.start("2.15");
    const denied = new RelightError("STORE_DENIED", "this user may only read");
    const readOnly = await story.open(
      watchedStore(story.store, ({ kind }, work) =>
        kind === "put" || kind === "delete" ? Promise.reject(denied) : work(),
      ),
    );
    const safetyDirectory = story.server.path("safety");
    const { session } = story.server;
    for (const append of [false, true]) {
      const scene = await new UndoScene(`S_${append}`, session, story.repository).create();
      const texts = await scene.publish(20);
      await scene.backUp();
      await purgeStream(scene.nc, scene.name);
      const reader = new UndoScene(scene.name, session, readOnly);
      for (const dryRun of append ? [] : [true, false])
        await assert.rejects(reader.undo({ dryRun }), { code: "STORE_DENIED", hint: /--safety-dir/ });
      assert.equal(
        (await reader.undo({ dryRun: true, ...(append ? { append } : { safetyDirectory }) })).status,
        "planned",
      );
      mergeOf(await reader.undo(append ? { append } : { safetyDirectory }));
      // Whoever may write finds the receipts, and takes them into the repository.
      assert.equal((await scene.undo()).status, "skipped");
      assert.deepEqual(await scene.texts(), texts);
    }
    assert.equal((await readdir(safetyDirectory)).length, 1);
    assert.deepEqual((await session.api.streamNames()).sort(), ["S_false", "S_true"]);
  },
);
