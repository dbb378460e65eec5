import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { JetStreamApi } from "../../src/jetstream/jetstream-api.ts";
import { runUntil } from "../support/accidents/run-until.ts";
import { eventually } from "../support/eventually.ts";
import { fillStream } from "../support/fill.ts";
import { readStream } from "../support/read-stream.ts";
import { type RelightRun, runRelight } from "../support/relight-process.ts";
import { ShippedSchemas } from "../support/shipped-schemas.ts";
import { StoryServer } from "../support/story-server.ts";
import { createStream } from "../support/stream-setup.ts";
import { widens } from "../support/tested-versions.ts";

const messages = 600;
const schemas = new ShippedSchemas();

/** Kills a restore so many requests after the first that matches. The server gets none after that. */
async function killHalfWay(story: StoryServer, backup: string, begins: RegExp, requests: number): Promise<void> {
  const command = { home: story.directory, words: ["stream", "restore", backup], port: story.server.port };
  const { signal, stderr } = await runUntil({ after: "restore", begins, requests, isSent: true }, command);
  assert.equal(signal, "SIGKILL", stderr);
}

const origins = async (api: JetStreamApi): Promise<string[]> =>
  (await api.streamNames()).filter((name) => name.startsWith("CACHE_relight_"));

describe("a restore of a stream in memory that is killed halfway", () => {
  it("is reported by the next restore and backup, on 2.14, where a file stream is mirrored", async () => {
    await using story = await StoryServer.start("2.14");
    const { session, nc } = story;
    const relight = (...args: string[]): Promise<RelightRun> =>
      runRelight(story.directory, [...args, "-s", story.server.url, "--no-progress"]);
    await createStream(nc, { name: "CACHE", subjects: ["cache.>"], storage: "memory" });
    const content = { messages, size: 64, kind: "random", subjects: ["cache.a", "cache.b"] } as const;
    await fillStream(nc, "CACHE", content);
    const backup = story.path("backup");
    assert.equal((await relight("stream", "backup", "CACHE", backup)).code, 0);
    await session.api.deleteStream("CACHE");
    await killHalfWay(story, backup, /^\$JS\.API\.STREAM\.CREATE\.CACHE .*"mirror"/s, 0);
    const { config } = await eventually(() => session.api.streamInfo("CACHE"));
    assert.equal(config.mirror?.name.startsWith("CACHE_relight_"), true);
    const [left, ...others] = await origins(session.api);
    assert.ok(left && others.length === 0);
    const remove = `nats stream rm ${left} --force`;

    const refused = await relight("stream", "restore", backup);
    assert.equal(refused.code, 1);
    assert.match(refused.stderr, /"CACHE" already exists but is incomplete: an earlier restore was interrupted/);
    assert.ok((refused.stdout + refused.stderr).includes(remove), refused.stdout + refused.stderr);
    const skipped = await relight("stream", "restore", backup, "--if-exists", "skip");
    assert.equal(skipped.code, 1, "half of a stream is not the stream");
    assert.match(skipped.stderr, /"CACHE" is incomplete/);

    const half = await relight("stream", "backup", "CACHE", story.path("half"));
    assert.equal(half.code, 3);
    assert.ok(half.stdout.includes('"CACHE" is incomplete') && half.stdout.includes(remove), half.stdout);
    const planned = await relight("stream", "restore", story.path("half"), "--as", "HALF", "--dry-run");
    assert.match(planned.stdout + planned.stderr, /taken after an interrupted restore of "CACHE"/);
    const all = await relight("account", "backup", story.path("all"), "--json");
    assert.equal(all.code, 3);
    for (const line of all.stdout.trim().split("\n")) schemas.check("account-backup", JSON.parse(line));

    const replaced = await relight("stream", "restore", backup, "--if-exists", "replace");
    assert.equal(replaced.code, 0, replaced.stderr);
    const { state } = await session.api.streamInfo("CACHE");
    assert.deepEqual([state.messages, state.last_seq], [messages, messages]);
    assert.deepEqual(await origins(session.api), [], "the temporary stream goes with the one that it fed");
    const clean = await relight("stream", "backup", "CACHE", story.path("clean"));
    assert.deepEqual([clean.code, clean.stdout.includes("nats stream rm")], [0, false]);
  });

  it("is reported on 2.10, where its messages are published one by one", widens, async () => {
    await using story = await StoryServer.start("2.10");
    const { session, nc } = story;
    const relight = (...args: string[]): Promise<RelightRun> =>
      runRelight(story.directory, [...args, "-s", story.server.url, "--no-progress"]);
    await story.fill("CACHE", 2, { storage: "memory" });
    const contents = await readStream(nc, "CACHE");
    const backup = story.path("backup");
    assert.equal((await relight("stream", "backup", "CACHE", backup)).code, 0);
    await session.api.deleteStream("CACHE");
    await killHalfWay(story, backup, /^_RELIGHT\.\w+\.CACHE\./, 60);
    await eventually(async () => assert.ok((await session.api.streamInfo("CACHE")).state.messages > 0));
    const { state } = await session.api.streamInfo("CACHE");
    assert.ok(state.messages < contents.messages.length, `${state.messages}`);
    assert.equal((await relight("stream", "restore", backup, "--if-exists", "skip")).code, 1);
    assert.equal((await relight("stream", "backup", "CACHE", story.path("half"))).code, 3);
    const replaced = await relight("stream", "restore", backup, "--if-exists", "replace");
    assert.equal(replaced.code, 0, replaced.stderr);
    assert.equal((await session.api.streamInfo("CACHE")).state.messages, contents.messages.length);
  });
});
