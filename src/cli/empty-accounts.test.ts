import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { mkdir, rename } from "node:fs/promises";
import { after, before, describe, it } from "node:test";
import { type RelightRun, runRelight, summaryOf } from "../../test/support/relight-process.ts";
import { StoryServer } from "../../test/support/story-server.ts";

describe("an account without streams, which can mean wrong credentials", () => {
  let story: StoryServer;
  before(async () => {
    story = await StoryServer.start("2.15");
  });
  after(() => story[Symbol.asyncDispose]());

  const relight = (...args: readonly string[]): Promise<RelightRun> =>
    runRelight(story.directory, [...args, "-s", story.server.url]);

  it("makes a backup fail without --allow-empty", async () => {
    const run = await relight("account", "backup", story.path("none"), "--json");
    assert.equal(run.code, 1);
    const { error } = summaryOf(run) as { readonly error: { readonly code: string; readonly message: string } };
    assert.equal(error.code, "NO_STREAMS");
    assert.match(error.message, /server 127\.0\.0\.1:\d+, account \$G/);
    assert.ok(!existsSync(story.path("none")));
    assert.equal((await relight("account", "backup", story.path("none"), "--allow-empty")).code, 0);
    assert.equal((await relight("cluster", "verify")).code, 3, "nothing was proven");
    assert.equal((await relight("cluster", "verify", "--allow-empty")).code, 0);
  });

  it("keeps an older backup", async () => {
    await story.fill("GONE", 1);
    for (const layout of ["directories", "config"]) {
      const args = ["account", "backup", story.path(layout), "--layout", layout];
      assert.equal((await relight(...args, ...(layout === "config" ? ["--data"] : []))).code, 0);
    }
    const files = ["stream_GONE.json", "stream_GONE.tgz"];
    await story.session.api.deleteStream("GONE");
    const empty = await relight("account", "backup", story.path("config"), "--layout", "config", "--force");
    assert.equal(empty.code, 1, empty.stderr);
    assert.deepEqual(readdirSync(story.path("config")).sort(), files);
    await story.fill("NEW", 1);
    const run = await relight("account", "backup", story.path("config"), "--layout", "config", "--force", "--json");
    assert.equal(run.code, 0, run.stderr);
    assert.deepEqual(summaryOf(run).vanished, ["GONE"]);
    assert.deepEqual(readdirSync(story.path("config")).sort(), [...files, "stream_NEW.json"]);
  });

  it("BD-43: restores a backup whose replacement was killed between two renames", async () => {
    const all = story.path("directories");
    await rename(`${all}/GONE`, `${all}/.GONE.relight-0a1b2c3d-1-0a1b2c3d.partial.replaced`);
    await mkdir(`${all}/GONE.before-restore-20261218T000000Z`);
    const run = await relight("account", "restore", all);
    assert.equal(run.code, 0, run.stderr);
    assert.equal((await story.session.api.streamInfo("GONE")).state.messages, 64);
  });
});
