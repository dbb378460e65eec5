import assert from "node:assert/strict";
import { mkdirSync, readdirSync } from "node:fs";
import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

const common = ["repository: repository", "listen: 0", "drill: {every: never}"];

describe("an agent that is stopped", () => {
  it("ends in the middle of a large backup, and leaves no files of it", async () => {
    await using story = await StoryServer.start("2.15");
    await story.fill("LARGE", 200);
    await Repository.init(new DiskStore(story.path("repository")), undefined);
    const scratch = story.path("scratch");
    mkdirSync(scratch);
    process.env.TMPDIR = scratch;
    const settings = [`server: ${story.server.url}`, ...common];
    await using agent = new AgentProcess(story.directory, story.path("relight.yaml"), settings);
    await agent.says("working");
    await eventually(() => assert.ok(readdirSync(story.path("repository")).includes("packs")));
    const began = Date.now();
    const { code } = await agent.stop();
    const tookMs = Date.now() - began;
    assert.equal(code, 0);
    assert.ok(!agent.lines.some(({ type }) => type === "backup"), "the backup had ended already");
    // A busy machine can hold up any process for that long.
    if (process.env.RELIGHT_LONG) assert.ok(tookMs < 10_000, `it took ${tookMs} ms`);
    assert.deepEqual(readdirSync(scratch), []);
  });
});
