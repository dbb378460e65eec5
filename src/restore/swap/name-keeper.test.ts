import assert from "node:assert/strict";
import { it } from "node:test";
import { startController } from "../../../test/support/accidents/controller.ts";
import { askLeader } from "../../../test/support/ask-leader.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, purgeStream } from "../../../test/support/stream-setup.ts";
import { testedVersions, widens } from "../../../test/support/tested-versions.ts";
import { mergeOf, UndoScene } from "../../../test/support/undo-scene.ts";
import { UndoStage } from "../../../test/support/undo-stage.ts";

const swaps = [
  { words: ["undo", "S", "--yes"], messages: 25 },
  { words: ["restore", "latest", "--if-exists", "replace", "--safety-snapshot"], messages: 20 },
];

async function purgeAfterBackup(stage: UndoStage): Promise<void> {
  await stage.publish("S.old", "old", 20);
  await stage.expect(0, "backup");
  await purgeStream(stage.nc, "S");
  await stage.publish("S.new", "new", 5);
}

for (const version of testedVersions(["2.15"], "2.10", "2.12", "2.14")) {
  for (const { words, messages } of swaps) {
    it(`MG-16: ${words[0]} keeps a controller out on a single ${version}`, async () => {
      await using stage = await UndoStage.start({ version });
      await stage.create("S");
      // The server removes these after it has freed the name, which gives the controller time.
      for (let count = 0; count < 100; count++) await createConsumer(stage.nc, "S", { durable_name: `c${count}` });
      await purgeAfterBackup(stage);

      const stop = startController(stage.nc, { stream: { name: "S", subjects: ["S.>"] }, consumers: [] }, 1);
      assert.doesNotMatch(await stage.expect(0, ...words).finally(stop), /created the stream/);
      assert.equal((await askLeader(stage.nc, "S")).messages.length, messages);
      assert.deepEqual(await stage.streamNames(), ["S"]);
    });
  }
}

it("MG-16: a user who may delete only the stream itself creates no temporary stream", widens, async () => {
  const actions = ["CREATE", "UPDATE", "INFO", "SNAPSHOT", "RESTORE", "MSG.GET"].map((action) => `${action}.*`);
  const ofStreams = [...actions, "NAMES", "LIST", "DELETE.S"].map((request) => `$JS.API.STREAM.${request}`);
  const allow = [
    ...ofStreams,
    "$JS.API.INFO",
    "$JS.API.CONSUMER.>",
    "$JS.SNAPSHOT.>",
    "$JS.FC.>",
    "_RELIGHT.>",
    "$SYS.>",
  ];
  const users = [
    { user: "app", password: "x" },
    { user: "careful", password: "x", permissions: { publish: { allow } } },
  ];
  await using stage = await UndoStage.start({ version: "2.15", accounts: [{ name: "APP", users }], noAuthUser: "app" });
  await stage.create("S");
  await purgeAfterBackup(stage);

  await stage.expect(0, "undo", "S", "--yes", "--user", "careful", "--password", "x");
  await stage.publish("S.new", "later", 1);
  assert.equal((await askLeader(stage.nc, "S")).messages.length, 26);
  assert.deepEqual(await stage.streamNames(), ["S"]);
});

it(
  "MG-16: stops if the name cannot be held and is taken during the deletion, and the next run goes on",
  widens,
  async (t) => {
    const accounts = [{ name: "APP", users: [{ user: "app", password: "x" }], jetstream: { max_streams: 1 } }];
    await using story = await RepositoryStory.start("2.15", { accounts, noAuthUser: "app" });
    const { session } = story.server;
    const scene = await new UndoScene("S", session, story.repository).create();
    const texts = await scene.publish(10);
    await scene.backUp();
    await purgeStream(scene.nc, "S");
    texts.push(...(await scene.publish(2)));
    const deleteStream = session.api.deleteStream.bind(session.api);
    t.mock.method(session.api, "deleteStream", async (name: string): Promise<void> => {
      await deleteStream(name);
      if (name === "S") await scene.create();
    });

    const stopped = await scene.undo();
    assert.match("error" in stopped ? stopped.error.hint : stopped.status, /restart the server/);
    t.mock.reset();
    mergeOf(await scene.undo());
    assert.deepEqual(await scene.texts(), texts);
  },
);

for (const ifExists of [
  ["merge", "--yes"],
  ["replace", "--safety-snapshot"],
]) {
  it(
    `MG-16: --if-exists ${ifExists[0]} of several streams needs room for only one temporary stream`,
    widens,
    async () => {
      const names = ["A", "B", "C", "D"];
      const accounts = [{ name: "APP", users: [{ user: "app", password: "x" }], jetstream: { max_streams: 5 } }];
      await using stage = await UndoStage.start({ version: "2.15", accounts, noAuthUser: "app" });
      for (const name of names) await stage.create(name);
      for (const name of names) await stage.publish(`${name}.old`, "old", 3);
      await stage.expect(0, "backup");
      for (const name of names) await purgeStream(stage.nc, name);

      await stage.expect(0, "restore", "latest", "--if-exists", ...ifExists);
      assert.deepEqual(await stage.streamNames(), names);
      for (const name of names) assert.equal((await stage.info(name)).state.messages, 3);
    },
  );
}

for (const jetstream of [{ max_streams: 1 }, { max_file: 2 ** 20 }]) {
  it(
    `MG-16: a killed undo goes on if ${Object.keys(jetstream)} has room for only the stream itself`,
    widens,
    async () => {
      const accounts = [{ name: "APP", users: [{ user: "app", password: "x" }], jetstream }];
      await using stage = await UndoStage.start({ version: "2.14", accounts, noAuthUser: "app" });
      await stage.create("S", { max_bytes: 2 ** 20 });
      await purgeAfterBackup(stage);
      await stage.kill(({ subject }) => subject === "$JS.API.STREAM.DELETE.S", "undo", "S", "--yes");

      await stage.expect(0, "undo", "S", "--yes");
      assert.deepEqual([(await stage.info("S")).state.messages, await stage.streamNames()], [25, ["S"]]);
    },
  );
}

it("MG-16: a replacement keeps out a controller whose subjects have changed since the backup", widens, async () => {
  await using stage = await UndoStage.start({ version: "2.14" });
  await stage.create("S");
  await purgeAfterBackup(stage);
  const stream = { name: "S", subjects: ["today.>"] };
  await jsRequest(stage.nc, "STREAM.UPDATE.S", stream);

  const stop = startController(stage.nc, { stream, consumers: [] }, 1);
  const said = await stage.expect(0, "restore", "latest", "--if-exists", "replace", "--safety-snapshot").finally(stop);
  assert.doesNotMatch(said, /created the stream/);
  assert.deepEqual([(await stage.info("S")).state.messages, await stage.streamNames()], [20, ["S"]]);
});
