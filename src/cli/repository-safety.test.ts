import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { dirname } from "node:path";
import { describe, it } from "node:test";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { isSafetyName } from "../archive/safety-name.ts";

describe("relight restore --if-exists replace", () => {
  it("puts no safety backup into the repository, even if it runs there", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { address } = story.store;
    await story.server.fill("ORDERS", 1);
    await story.backUp();
    const args = ["restore", "latest", "-r", ".", "-s", story.server.server.url, "--if-exists", "replace"];
    const before = process.cwd();
    process.chdir(address);
    const { code, stderr } = await runRelight(story.server.directory, args).finally(() => process.chdir(before));
    assert.equal(code, 0, stderr);
    assert.deepEqual((await readdir(address)).filter(isSafetyName), []);
    assert.equal((await readdir(dirname(address))).filter(isSafetyName).length, 1);
  });
});
