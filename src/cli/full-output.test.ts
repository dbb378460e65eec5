import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { pasteIntoShell, type RelightRun } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";

describe("an output that cannot be written", { skip: !existsSync("/dev/full") }, () => {
  let story: RepositoryStory;
  const shell = (line: string): Promise<RelightRun> =>
    pasteIntoShell(story.server.directory, line, {
      RELIGHT_REPOSITORY: story.store.address,
      NATS_URL: story.server.server.url,
    });

  before(async () => {
    story = await RepositoryStory.start("2.15", { encrypted: false });
    await createStream(story.server.nc, { name: "FILES", subjects: ["files"] });
    await story.server.nc.request("files", "x".repeat(500_000), { timeout: 60_000 });
    await story.backUp();
  });
  after(() => story[Symbol.asyncDispose]());

  // Like a disk that fills, a size limit makes the write that reaches it short, and fails only the next one.
  it("fails a command whose last write is cut", async () => {
    for (const command of ["cat latest FILES 1", "export latest FILES"]) {
      const { code, stderr } = await shell(
        `ulimit -f 100; export NODE_DISABLE_COMPILE_CACHE=1; relight ${command} > cut`,
      );
      assert.equal(code, 1, command);
      assert.match(stderr, /cannot write to standard output: EFBIG/);
    }
  });

  it("is reported once, with its cause", async () => {
    for (const command of ["snapshots --json", "ls latest FILES", "--help", "agent example", "status --json"]) {
      const { code, stderr } = await shell(`relight ${command} > /dev/full`);
      assert.equal(code, 1, command);
      assert.equal(stderr.match(/cannot write to standard output: ENOSPC/g)?.length, 1, stderr);
      assert.doesNotMatch(stderr, /bug/);
    }
  });

  it("does not interrupt a restore", async () => {
    const { code, stderr } = await shell("relight restore latest FILES --as COPY --json > /dev/full");
    assert.equal(code, 1);
    assert.equal(stderr.match(/ENOSPC/g)?.length, 1, stderr);
    assert.equal((await story.server.session.api.streamInfo("COPY")).state.messages, 1);
  });

  it("stays quiet if the reader has closed the pipe", async () => {
    const { stderr } = await shell('(relight export latest FILES; echo "exit $?" >&2) | head -c 1');
    assert.equal(stderr, "exit 0\n");
  });
});
