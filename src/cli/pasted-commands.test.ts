import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { pasteIntoShell, runRelight, summaryOf } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { commandsIn } from "../hints/read-hint.ts";
import { setAside } from "../jetstream/set-aside-config.ts";
import { newKeyPair } from "../repository/packs/keys.ts";
import { writeMergeNotes } from "../repository/restores/merge-notes.ts";

describe("a suggested command works when it is pasted", () => {
  let story: RepositoryStory;
  /** No variable names the repository, its key or the server. */
  let flags: readonly string[];
  before(async () => {
    story = await RepositoryStory.start("2.15");
    const { identity = "", recipient } = await newKeyPair();
    await story.repository.keyRing.add({ recipients: [recipient] }, { messages: true });
    writeFileSync(story.server.path("my key"), identity);
    flags = ["-r", story.store.address, "--identity", story.server.path("my key"), "-s", story.server.server.url];
  });
  after(() => story[Symbol.asyncDispose]());

  /** Runs a command, and returns those that it suggests. */
  async function run(code: number, args: readonly string[]): Promise<readonly string[]> {
    const ended = await runRelight(story.server.directory, args);
    assert.equal(ended.code, code, `${args.join(" ")}\n${ended.stdout}${ended.stderr}`);
    return commandsIn(`${ended.stdout}\n${ended.stderr}`);
  }
  const typed = (code: number, ...args: readonly string[]): Promise<readonly string[]> =>
    run(code, [...flags.slice(4), ...args, ...flags.slice(0, 4)]);
  /** A shell splits the line. A question is answered with yes. */
  function paste(line = assert.fail("nothing is suggested") as string, code = 0): Promise<readonly string[]> {
    const needsServer = /^relight (?:undo|restore|backup|stream) /.test(line);
    assert.ok(!needsServer || line.includes(story.server.server.url), `it would go to the default server: ${line}`);
    const words = execFileSync("/bin/sh", ["-c", `printf '%s\\0' ${line}`], { encoding: "utf8" }).split("\0");
    return run(code, [...words.slice(1, -1), ...(/^relight undo |--if-exists merge/.test(line) ? ["--yes"] : [])]);
  }
  async function fill(name: string, count = 20): Promise<void> {
    await createStream(story.server.nc, { name, subjects: [`${name}.>`] });
    await story.publish(name, count);
  }
  const count = async (name: string): Promise<number> =>
    (await story.server.session.api.streamInfo(name)).state.messages;

  it("after a purge, a deletion and a re-creation, and the next backup has nothing to report", async () => {
    const { nc, session } = story.server;
    const names = ["PURGED", "DELETED", "ANEW"];
    for (const name of names) await fill(name);
    await story.backUp();
    await purgeStream(nc, "PURGED");
    await story.publish("PURGED", 5);
    for (const name of ["DELETED", "ANEW"]) await session.api.deleteStream(name);
    await fill("ANEW", 5);
    const commands = await typed(16, "backup");
    assert.equal(commands.length, 3);
    for (const command of commands) await paste(command);
    assert.deepEqual(await Promise.all(names.map(count)), [25, 20, 25]);
    assert.deepEqual(await typed(0, "snapshots"), []);
    assert.deepEqual(await typed(0, "backup", "--fail-until-released"), []);
    assert.deepEqual(await typed(0, "undo"), []);
  });

  it("after many streams are lost", widens, async () => {
    const names = ["A", "B", "C", "D"];
    for (const name of names) await fill(name);
    await story.backUp();
    await purgeStream(story.server.nc, "A");
    for (const name of names.slice(1)) await story.server.session.api.deleteStream(name);
    const [command, ...more] = await typed(16, "backup");
    await paste(command);
    assert.deepEqual([more, await Promise.all(names.map(count))], [[], [20, 20, 20, 20]]);
    assert.deepEqual(await typed(0, "backup", "--fail-until-released"), []);
  });

  it("in the reminders of two losses", widens, async () => {
    await fill("TWO");
    for (let loss = 0; loss < 2; loss++) {
      await story.backUp();
      await purgeStream(story.server.nc, "TWO");
      await story.publish("TWO", 20);
    }
    await story.backUp();
    const [undo, release] = await typed(0, "backup");
    for (const command of [["snapshots"], ["show", "latest"]]) {
      assert.deepEqual(await typed(0, ...command), [undo, release]);
    }
    await paste((await paste(release))[0]);
    assert.equal(await count("TWO_BEFORE"), 20);
    const [earlier] = await paste(undo, 3);
    assert.equal(await count("TWO"), 40);
    assert.deepEqual(await typed(16, "backup", "--fail-until-released"), [undo, release]);
    await paste(earlier);
    assert.deepEqual([await count("TWO"), await typed(0, "backup", "--fail-until-released")], [60, []]);
  });

  it("after a merge was killed with its stream blocked", widens, async () => {
    const { api } = story.server.session;
    await fill("BLOCKED");
    const backups = (await story.backUp()).snapshot.streams
      .filter(({ stream }) => stream === "BLOCKED")
      .map((entry) => ({ entry }));
    const { config } = await api.streamInfo("BLOCKED");
    const since = await story.moment();
    await writeMergeNotes(story.repository, [{ account: "$G", stream: "BLOCKED", since, config, backups, saved: [] }]);
    await api.updateStream(setAside(config, "blocked"));
    await paste((await typed(16, "backup"))[0]);
    assert.deepEqual(
      [(await api.streamInfo("BLOCKED")).config.subjects, await typed(0, "backup")],
      [["BLOCKED.>"], []],
    );
  });

  it("in hints and corrections", async () => {
    await fill("HINTS");
    await story.backUp();
    const mistakes: readonly (readonly [code: number, ...args: string[]])[] = [
      [0, "hold", "latest"],
      [1, "restore", "latest", "NONE"],
      [1, "undo", "NONE"],
      [1, "release", "NONE"],
      [1, "show", "123456789"],
      [2, "forget"],
      [2, "undo", "--at", await story.moment()],
      [2, "undo", "*"],
      [2, "restore", "HINTS", "--as", "COPY"],
      [2, "cat", "HINTS", "1"],
    ];
    for (const [code, ...args] of mistakes) {
      const commands = await typed(code, ...args);
      assert.equal(commands.length, 1, args.join(" "));
      await paste(commands[0]);
    }
    await typed(0, "restore", "0s ago", "PURGED", "--as", "AGO");
    assert.deepEqual([await count("COPY"), await count("AGO")], [20, 25]);
  });
});

it("a restore from a directory is recorded in the repository of the environment", widens, async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { directory, nc, server } = story.server;
  await createStream(nc, { name: "S", subjects: ["S.>"] });
  await story.publish("S", 20);
  await story.backUp();
  await runRelight(directory, ["stream", "backup", "S", story.server.path("S"), "-s", server.url]);
  await purgeStream(nc, "S");
  await story.backUp();
  const variables = { RELIGHT_REPOSITORY: story.store.address, NATS_URL: server.url };
  const restored = await pasteIntoShell(directory, "relight stream restore S --if-exists replace", variables);
  assert.equal(restored.code, 0, restored.stderr);
  const summary = summaryOf(await runRelight(directory, ["snapshots", "--json", "-r", story.store.address]));
  assert.deepEqual([summary.unreleased_losses, (summary.restores as readonly unknown[]).length], [[], 1]);
  assert.deepEqual((await story.backUp()).snapshot.unexpected, []);
});
