import assert from "node:assert/strict";
import { mkdir } from "node:fs/promises";
import { after, before, describe, it } from "node:test";
import { runUntil } from "../../test/support/accidents/run-until.ts";
import { checkedJson } from "../../test/support/checked-json.ts";
import type { RelightRun } from "../../test/support/relight-process.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createConsumer, purgeStream, removeTemporaryStreams } from "../../test/support/stream-setup.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { UndoScene } from "../../test/support/undo-scene.ts";

describe("relight undo", () => {
  let story: RepositoryStory;
  let flags: readonly string[];
  let homes = 0;

  before(async () => {
    // With a name, it counts as the same server through the proxy that kills.
    story = await RepositoryStory.start("2.15", { encrypted: false, name: "alone" });
    flags = ["--repository", story.store.address, "--server", story.server.server.url];
  });
  after(() => story[Symbol.asyncDispose]());

  /** Each command runs as on another host. */
  async function newHome(): Promise<string> {
    const home = story.server.path(`home-${++homes}`);
    await mkdir(home);
    return home;
  }
  const run = async (...words: readonly string[]): Promise<RelightRun> => runRelight(await newHome(), words);

  async function purged(name: string): Promise<{ readonly scene: UndoScene; readonly texts: string[] }> {
    const scene = await new UndoScene(name, story.server.session, story.repository).create();
    await createConsumer(scene.nc, name, { durable_name: "billing" });
    const old = await scene.publish(30);
    await scene.backUp();
    return { scene, texts: old };
  }

  it("lists an accident, shows the plan, wants an answer, and undoes it", async () => {
    const { scene, texts } = await purged("ORDERS");
    await purgeStream(scene.nc, "ORDERS");
    texts.push(...(await scene.publish(4)));
    assert.match(
      (await run("undo", ...flags)).stdout,
      /^ORDERS lost messages after the backup at .*\n {2}relight undo ORDERS/,
    );
    const asked = await run("undo", "ORDERS", ...flags);
    assert.match(
      asked.stdout,
      /30 messages will be restored \(sequences 1 to 30\)\.\n {2}4 newer messages will be kept[\s\S]*rejected for about/,
    );
    assert.deepEqual([asked.code, await scene.texts()], [2, texts.slice(30)]);
    const json = checkedJson(story.server.directory, () => "undo");
    await json(0, "undo", "ORDERS", "--yes", ...flags);
    assert.deepEqual([await scene.texts(), (await json(0, "undo", ...flags)).accidents], [texts, []]);
    const { stdout } = await run("restore", "latest", "ORDERS", "--as", "COPY", "--dry-run", ...flags);
    assert.match(stdout, /will be created: 34 messages/);
  });

  it("says which limit to raise if the stream has no room for what it has lost", widens, async () => {
    const scene = await new UndoScene("FULL", story.server.session, story.repository).create({ max_msgs: 10 });
    await scene.publish(5);
    await scene.backUp();
    await scene.createAgain({ max_msgs: 10 });
    const texts = await scene.publish(10);
    const { code, stdout, stderr } = await run("undo", "FULL", "--yes", ...flags);
    assert.match(stdout, /5 messages did not fit.* raise the limits .*\n {4}relight undo FULL/);
    assert.match(stderr, /"FULL" without exceeding its limits[\s\S]*Raise max_msgs/);
    assert.notEqual(code, 0);
    assert.deepEqual(await scene.texts(), texts);
    await story.server.session.api.updateStream({ name: "FULL", subjects: ["FULL.>"], max_msgs: 20 });
    assert.equal((await run("undo", "FULL", "--yes", ...flags)).code, 0);
    assert.equal((await scene.texts()).length, 15);
  });

  /** Kills a command when it sends the request of a step. The server gets that request, and no later one. */
  async function killedAt(after: "block" | "delete", words: readonly string[]): Promise<void> {
    const command = { home: await newHome(), words, port: story.server.server.port };
    const { signal, stderr } = await runUntil({ after, requests: 0, isSent: true }, command);
    assert.equal(signal, "SIGKILL", stderr);
  }

  it("MG-09: goes on from another host after a kill at each step, although a controller creates the stream", async () => {
    const { scene, texts } = await purged("KILLED");
    await scene.createAgain();
    texts.push(...(await scene.publish(4)));
    const words = ["undo", "KILLED", "--yes", ...flags];
    await killedAt("block", words);
    await killedAt("delete", words);
    await story.server.session.api.deleteStream("KILLED");
    await removeTemporaryStreams(scene.nc);
    await scene.create();
    texts.push(...(await scene.publish(2)));
    assert.match((await run("undo", ...flags)).stdout, /KILLED has an unfinished undo or merge/);
    const { code, stderr } = await run(...words);
    assert.equal(code, 0, stderr);
    texts.push(...(await scene.publish(1)));
    assert.deepEqual([await scene.texts(), await scene.consumeAll("billing", 37)], [texts, texts]);
  });

  it("MG-09: finishes a merge from a directory that was killed after the deletion", widens, async () => {
    const { scene, texts } = await purged("FROMDIR");
    const directory = story.server.path("backups/FROMDIR");
    const server = flags.slice(2);
    assert.equal((await run("stream", "backup", "FROMDIR", directory, ...server)).code, 0);
    await purgeStream(scene.nc, "FROMDIR");
    texts.push(...(await scene.publish(4)));
    const words = ["stream", "restore", directory, "--if-exists", "merge", "--yes", ...server];
    await killedAt("delete", words);
    const { code, stderr } = await run(...words);
    assert.equal(code, 0, stderr);
    assert.match(stderr, /an undo or merge of "FROMDIR" started/);
    texts.push(...(await scene.publish(1)));
    assert.deepEqual(await scene.texts(), texts);
    const again = await run(...words);
    assert.match(again.stdout, /^Target: .*\nStream "FROMDIR": no messages to restore\.\n\nRestored: none\n/);
    assert.equal(again.stderr, "");
  });
});
