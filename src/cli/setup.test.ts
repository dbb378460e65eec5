import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { describe, it } from "node:test";
import { checkedJson } from "../../test/support/checked-json.ts";
import { startHooks } from "../../test/support/hook-server.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { purgeStream } from "../../test/support/stream-setup.ts";

describe("relight setup", () => {
  it("leads to a proven backup and a test alarm, and then commands need no flags", async () => {
    await using story = await StoryServer.start("2.15");
    await using hooks = await startHooks();
    await story.fill("ORDERS", 1);
    const json = checkedJson(story.directory, () => "repository");
    const setup = ["setup", "--yes", "-s", story.server.url, "-r", story.path("backups"), "--slack", hooks.url];
    const { changed, tried } = await json(0, ...setup);
    assert.equal(changed, true);
    assert.match(JSON.stringify(tried), /1 stream, 64 messages.*1 of 1 stream restored/);
    const testAlarms = (): number => hooks.calls.filter(({ body }) => body.includes("this is a test")).length;
    assert.equal(testAlarms(), 1);

    const pathOf = (name: string): string => story.path(`relight/${name}`);
    const files = (): Record<string, string> =>
      Object.fromEntries(readdirSync(pathOf("")).map((name) => [name, readFileSync(pathOf(name), "utf8")]));
    const written = files();
    assert.deepEqual(Object.keys(written).sort(), ["password", "relight.service", "relight.yaml"]);
    for (const name of Object.keys(written)) assert.equal(statSync(pathOf(name)).mode & 0o077, 0);
    assert.ok(String(written["relight.yaml"]).split("\n").length <= 25);
    assert.match(String(written.password), /^[\da-f-]{39}\n$/);

    assert.equal((await json(0, ...setup)).changed, false);
    await json(2, ...setup, "-r", story.path("other"));
    assert.deepEqual([files(), testAlarms(), readdirSync(story.path("backups/snapshots")).length], [written, 1, 1]);

    await purgeStream(story.nc, "ORDERS", {});
    const undone = await runRelight(story.directory, ["undo", "ORDERS", "--yes"]);
    assert.ok(undone.stderr.includes(`from ${pathOf("relight.yaml")}`), undone.stderr);
    assert.equal((await story.session.api.streamInfo("ORDERS")).state.messages, 64);

    assert.match(String(written["relight.yaml"]), /^site: \S+$/m);
    await using other = await StoryServer.start("2.15");
    assert.equal((await json(0, "backup", "--allow-empty", "-s", other.server.url)).new_site, true);
  });

  it("writes no file and makes no repository while an answer is wrong or missing", async () => {
    await using story = await StoryServer.start("2.15");
    await using hooks = await startHooks();
    const given = ["setup", "-s", story.server.url, "-r", story.path("backups")];
    for (const [more, told] of [
      [[], /there is no terminal/],
      [["--yes", "-r", "sftp:backups"], /a repository must be/],
      [["--yes", "--slack", `${hooks.url}/400?say=invalid_token`], /invalid_token/],
    ] as const) {
      const { code, stderr } = await runRelight(story.directory, [...given, ...more]);
      assert.notEqual(code, 0);
      assert.match(stderr, told);
      assert.deepEqual([existsSync(story.path("relight")), existsSync(story.path("backups/config"))], [false, false]);
    }
  });
});
