import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { JetStreamApi } from "../../src/jetstream/jetstream-api.ts";
import { eventually } from "../support/eventually.ts";
import { fillStream } from "../support/fill.ts";
import { readStream } from "../support/read-stream.ts";
import { type RelightRun, runRelight, startRelight } from "../support/relight-process.ts";
import { ShippedSchemas } from "../support/shipped-schemas.ts";
import { StoryServer } from "../support/story-server.ts";
import { createStream } from "../support/stream-setup.ts";

const messages = 60_000;
const schemas = new ShippedSchemas();

/** Kills a restore of a stream in memory once its temporary stream exists. */
async function killHalfWay(story: StoryServer, backup: string, begun: (api: JetStreamApi) => Promise<boolean>) {
  const { api } = story.session;
  const { child, ended } = startRelight(story.directory, ["stream", "restore", backup, "-s", story.server.url]);
  await eventually(async () => assert.ok(await begun(api)), 5);
  child.kill("SIGKILL");
  assert.equal((await ended).signal, "SIGKILL");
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
    // Many messages, so that the copy takes a while.
    const content = { messages, size: 64, kind: "random", subjects: ["cache.a", "cache.b"] } as const;
    await fillStream(nc, "CACHE", content);
    const backup = story.path("backup");
    assert.equal((await relight("stream", "backup", "CACHE", backup)).code, 0);
    await session.api.deleteStream("CACHE");
    await killHalfWay(story, backup, async (api) => (await api.findStream("CACHE")) !== undefined);
    assert.equal((await session.api.streamInfo("CACHE")).config.mirror?.name.startsWith("CACHE_relight_"), true);
    const [left, ...others] = await origins(session.api);
    assert.ok(left && others.length === 0);
    const remove = `nats stream rm ${left} --force`;

    const refused = await relight("stream", "restore", backup);
    assert.equal(refused.code, 1);
    assert.match(refused.stderr, /"CACHE" already exists, half-made by a restore that was killed or still runs/);
    assert.ok((refused.stdout + refused.stderr).includes(remove), refused.stdout + refused.stderr);
    const skipped = await relight("stream", "restore", backup, "--if-exists", "skip");
    assert.equal(skipped.code, 1, "half of a stream is not the stream");
    assert.match(skipped.stderr, /"CACHE" is half-made/);

    const half = await relight("stream", "backup", "CACHE", story.path("half"));
    assert.equal(half.code, 3);
    assert.ok(half.stdout.includes('"CACHE" is half-made') && half.stdout.includes(remove), half.stdout);
    const planned = await relight("stream", "restore", story.path("half"), "--as", "HALF", "--dry-run");
    assert.match(planned.stdout + planned.stderr, /taken after a restore of "CACHE" was killed/);
    const all = await relight("account", "backup", story.path("all"), "--json");
    assert.equal(all.code, 3);
    for (const line of all.stdout.trim().split("\n")) schemas.check("account-backup", JSON.parse(line));

    const replaced = await relight("stream", "restore", backup, "--if-exists", "replace");
    assert.equal(replaced.code, 0, replaced.stderr);
    assert.ok((replaced.stdout + replaced.stderr).includes(remove), replaced.stdout + replaced.stderr);
    const { state } = await session.api.streamInfo("CACHE");
    assert.deepEqual([state.messages, state.last_seq], [messages, messages]);
    assert.deepEqual(await origins(session.api), [left], "nothing that this restore did not make is removed");
    await session.api.deleteStream(left);
    const clean = await relight("stream", "backup", "CACHE", story.path("clean"));
    assert.deepEqual([clean.code, clean.stdout.includes("nats stream rm")], [0, false]);
  });

  it("is reported on 2.10, where its messages are published one by one", async () => {
    await using story = await StoryServer.start("2.10");
    const { session, nc } = story;
    const relight = (...args: string[]): Promise<RelightRun> =>
      runRelight(story.directory, [...args, "-s", story.server.url, "--no-progress"]);
    await story.fill("CACHE", 24, { storage: "memory" });
    const contents = await readStream(nc, "CACHE");
    const backup = story.path("backup");
    assert.equal((await relight("stream", "backup", "CACHE", backup)).code, 0);
    await session.api.deleteStream("CACHE");
    await killHalfWay(story, backup, async (api) => ((await api.findStream("CACHE"))?.state.messages ?? 0) > 0);
    const { state } = await session.api.streamInfo("CACHE");
    assert.ok(state.messages < contents.messages.length, `${state.messages}`);
    assert.equal((await relight("stream", "restore", backup, "--if-exists", "skip")).code, 1);
    assert.equal((await relight("stream", "backup", "CACHE", story.path("half"))).code, 3);
    const replaced = await relight("stream", "restore", backup, "--if-exists", "replace");
    assert.equal(replaced.code, 0, replaced.stderr);
    assert.equal((await session.api.streamInfo("CACHE")).state.messages, contents.messages.length);
  });
});
