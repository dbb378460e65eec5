import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type Published, runWatched } from "../../test/support/kills/run-watched.ts";
import { publishAll } from "../../test/support/publish.ts";
import { pasteIntoShell, runRelight, startRelight } from "../../test/support/relight-process.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { UnrulyS3 } from "../../test/support/unruly-s3.ts";
import { newKeyPair } from "../repository/packs/keys.ts";
import { Repository } from "../repository/repository.ts";
import { openStore } from "../repository/store/store-kinds.ts";

const replace = ["restore", "latest", "--if-exists", "replace"];
const deletesStream = ({ subject }: Published): boolean => subject === "$JS.API.STREAM.DELETE.ORDERS";

/** ORDERS has 20 messages in an encrypted repository, and 30 on the server. Commands run in their home directory. */
async function start(s3?: UnrulyS3) {
  const story = await StoryServer.start("2.15", { name: "alone" });
  const home = story.path("home");
  await mkdir(home);
  const address = s3 ? `s3://${s3.bucket}/nats` : story.path("repository");
  const { identity, recipient } = await newKeyPair();
  await writeFile(story.path("key"), `${identity}\n`, { mode: 0o600 });
  await Repository.init(await openStore(address, s3 ? { s3Endpoint: s3.endpoint } : {}), { recipients: [recipient] });
  const repository = ["-r", address, "--identity", story.path("key"), ...(s3 ? ["--s3-endpoint", s3.endpoint] : [])];
  const scene = {
    story,
    async run(code: number, ...words: readonly string[]): Promise<string> {
      const run = await runRelight(home, [...words, ...repository, "-s", story.server.url], home);
      assert.equal(run.code, code, run.stdout + run.stderr);
      return run.stdout + run.stderr;
    },
    /** Kills the command once it has deleted the stream. Returns what it has printed. */
    async kill(...words: readonly string[]): Promise<string> {
      const begin = (port: number) =>
        startRelight(home, [...words, ...repository, "-s", `nats://127.0.0.1:${port}`], undefined, {}, home);
      const run = await runWatched(story.server.port, begin, (sent) => (deletesStream(sent) ? "after" : undefined));
      assert.ok(run.killedAt, run.stdout + run.stderr);
      return run.stderr;
    },
    async paste(label: string, output: string): Promise<void> {
      const [, command = assert.fail(output)] = new RegExp(`${label}:\\s+(relight .*)`).exec(output) ?? [];
      // There is no terminal to confirm an undo on.
      const confirmed = command.startsWith("relight undo") ? `${command} --yes` : command.replace(" --dry-run", "");
      const { code, stdout, stderr } = await pasteIntoShell(home, confirmed, {});
      assert.equal(code, 0, `${command}\n${stdout}${stderr}`);
    },
    publish: (count: number) => publishAll(story.nc, Array(count).fill({ subject: "ORDERS.new", payload: "secret" })),
    messages: async () => (await story.session.api.streamInfo("ORDERS")).state.messages,
    /** The backup directories in the current directory and the state directory. */
    plaintext: () => globSync(["**/backup.json", ".local/**/backup.json"], { cwd: home }),
    notes: () => globSync(["*.bring-back.txt", ".local/**/*.bring-back.txt"], { cwd: home }),
    [Symbol.asyncDispose]: () => story[Symbol.asyncDispose](),
  };
  await createStream(story.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
  await scene.publish(20);
  await scene.run(0, "backup");
  await scene.publish(10);
  return scene;
}

const rollback = "\\(deletes newer messages\\), preview first";

describe("the safety backup of a restore from an encrypted repository", { concurrency: 2 }, () => {
  it("is a snapshot that is never latest, and the printed commands restore it", async () => {
    await using scene = await start();
    const first = await scene.run(0, ...replace);
    assert.match(first, /Saved the previous state as snapshot/);
    await scene.run(0, ...replace);
    assert.equal(await scene.messages(), 20);
    await scene.paste(rollback, first);
    assert.equal(await scene.messages(), 30);
    await scene.story.session.api.deleteStream("ORDERS");
    await scene.paste("recover the stream with", first);
    assert.deepEqual([await scene.messages(), scene.plaintext()], [30, []]);
  });

  it("is a directory on request, and a snapshot if that directory cannot be written", async () => {
    await using scene = await start();
    const blocked = await scene.run(0, ...replace, "--safety-dir", scene.story.path("key/below"));
    assert.match(blocked, /in the repository instead of a directory/);
    await scene.publish(5);
    await scene.paste(rollback, await scene.run(0, ...replace, "--safety-dir", "named"));
    assert.equal(await scene.messages(), 25);
    assert.match(scene.plaintext()[0] ?? "", /^named\/ORDERS\.before-restore-/);
  });

  // With the flag, the killed run leaves what 1.4.0 left by default.
  for (const flags of [[], ["--safety-dir", "."]]) {
    it(`survives a kill, and the rerun reports no loss and names it (${flags.join(" ") || "default"})`, async () => {
      await using scene = await start();
      await scene.kill(...replace, ...flags);
      const rerun = await scene.run(0, ...replace);
      assert.deepEqual([await scene.messages(), scene.notes()], [20, []]);
      assert.equal(scene.plaintext().length, flags.length > 0 ? 1 : 0);
      assert.doesNotMatch(rerun + (await scene.run(0, "backup")), /data loss/i);
      await scene.paste(rollback, rerun);
      assert.equal(await scene.messages(), 30);
    });
  }

  it("does not hide a loss that no backup has seen", async () => {
    await using scene = await start();
    await purgeStream(scene.story.nc, "ORDERS");
    await scene.publish(2);
    const [, snapshot = ""] = /relight restore (\S+)/.exec(await scene.kill(...replace)) ?? [];
    await scene.run(0, "restore", snapshot, "ORDERS", "--if-exists", "skip");
    assert.equal(await scene.messages(), 2);
    assert.match(await scene.run(0, "backup"), /LOSS +\$G\/ORDERS/);
    await scene.run(0, "undo", "ORDERS", "--yes");
    assert.equal(await scene.messages(), 22);
  });

  it("needs a named directory if the repository is read-only", async () => {
    await using s3 = await UnrulyS3.start();
    s3.amazon.lockedDays = 1;
    await using scene = await start(s3);
    // The store's times have whole seconds.
    await sleep(1_100);
    const asOf = ["--as-of", new Date().toISOString()];
    const refuseAndPaste = async (words: readonly string[]): Promise<void> => {
      const [messages, plaintext] = [await scene.messages(), scene.plaintext()];
      await scene.run(14, ...words, "--dry-run");
      const refusal = await scene.run(14, ...words);
      assert.match(refusal, /cannot save a safety backup in the repository.*nothing was changed/);
      assert.deepEqual([await scene.messages(), scene.plaintext()], [messages, plaintext]);
      await scene.paste("on this host", refusal);
      assert.deepEqual([await scene.messages(), scene.plaintext().length], [20, plaintext.length + 1]);
    };
    await refuseAndPaste([...replace, ...asOf]);
    await purgeStream(scene.story.nc, "ORDERS");
    await refuseAndPaste(["undo", "ORDERS", "--yes", ...asOf]);
    // A missing stream needs no safety backup.
    await scene.story.session.api.deleteStream("ORDERS");
    await scene.run(0, "restore", "latest", "--if-exists", "merge", "--yes", ...asOf);

    s3.amazon.denied.add("s3:PutObject");
    await scene.publish(10);
    await refuseAndPaste([...replace, "--safety-snapshot"]);
  });
});
