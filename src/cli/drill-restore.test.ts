import assert from "node:assert/strict";
import { mkdir, readdir, writeFile } from "node:fs/promises";
import { after, before, describe, it } from "node:test";
import { runRelight, startRelight, summaryOf } from "../../test/support/relight-process.ts";
import { serversIn } from "../../test/support/servers-in.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { StoryServer } from "../../test/support/story-server.ts";

describe("relight drill restore", () => {
  let story: StoryServer;
  /** The temporary directory of the drill, where anything that it leaves can be found. */
  let scratch: string;

  before(async () => {
    story = await StoryServer.start("2.15");
    scratch = story.path("scratch");
    await mkdir(scratch);
    await story.fill("ORDERS", 1);
    Object.assign(process.env, { RELIGHT_REPOSITORY: story.path("repository"), RELIGHT_PASSWORD: "secret" });
    for (const args of [["init"], ["backup", "-s", story.server.url]]) {
      assert.equal((await runRelight(story.directory, args)).code, 0);
    }
    process.env.TMPDIR = scratch;
  });
  after(async () => {
    await story[Symbol.asyncDispose]();
  });

  it("prints a report and keeps it, as the schema says", async () => {
    const schemas = new ShippedSchemas();
    const drilled = await runRelight(story.directory, ["drill", "restore", "--json"]);
    assert.equal(drilled.code, 0, drilled.stderr);
    schemas.check("drill-restore", summaryOf(drilled));
    const listed = summaryOf(await runRelight(story.directory, ["drill", "list", "--json"]));
    schemas.check("drill-restore", listed);
    const [{ proven } = assert.fail("no stream")] = listed.streams as readonly { proven: { messages: number } }[];
    assert.equal(proven.messages, 64);
  });

  it("refuses with a write-only key, and says why", async () => {
    const other = story.path("other");
    await writeFile(other, "other");
    const add = ["key", "add", "--write-only", "--new-password-file", other];
    assert.equal((await runRelight(story.directory, add)).code, 0);
    const { code, stderr } = await runRelight(story.directory, ["drill", "restore", "--password-file", other]);
    assert.equal(code, 12);
    assert.match(stderr, /cannot run a drill with a write-only key/);
  });

  it("ends with 130 for Ctrl-C, and leaves no server and no file", async () => {
    const { child, ended } = startRelight(story.directory, ["drill", "restore"]);
    let output = "";
    child.stdout?.on("data", (text: string) => {
      output += text;
      // At once, because the drill takes less than a second from here.
      if (!child.killed && /Restoring to/.test(output)) child.kill("SIGINT");
    });
    const { code, stderr } = await ended;
    assert.equal(code, 130, stderr);
    assert.match(stderr, /the drill was cancelled; its test server and temporary files were removed/);
    assert.deepEqual(await readdir(scratch), []);
    assert.deepEqual(serversIn(scratch), []);
  });
});
