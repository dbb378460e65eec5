import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { cp, readFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import { isRelightError } from "../../src/errors.ts";
import { flipBit } from "../support/damaged-copy.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { runRelight, summaryOf } from "../support/relight-process.ts";
import { StoryServer } from "../support/story-server.ts";
import { testedVersions } from "../support/tested-versions.ts";

const tool = "relight test";
const versions = testedVersions(["2.15"], "2.14", "2.12", "2.11", "2.10", "2.9");

for (const version of versions) {
  describe(`a store of nats-server ${version} with a flipped bit`, () => {
    it("is found during the backup: the error names the place, nothing is kept, and an older backup stays", async () => {
      await using story = await StoryServer.start(version);
      // Use two blocks and damage the first: a server checks the last one when it starts.
      await story.fill("ROTTEN", 12);
      await story.fill("SOUND", 1);
      const all = story.path("all");
      const relight = (...args: readonly string[]): ReturnType<typeof runRelight> =>
        runRelight(story.directory, [...args, "--server", story.server.url]);
      const first = await relight("account", "backup", all);
      assert.equal(first.code, 0, first.stderr);
      const good = story.path("good");
      await cp(join(all, "ROTTEN"), good, { recursive: true });

      await story.server.terminate("SIGTERM");
      const blocks = join(story.server.storeDirectory, "jetstream", "$G", "streams", "ROTTEN", "msgs");
      const block = join(blocks, "1.blk");
      assert.ok(readdirSync(blocks).filter((name) => name.endsWith(".blk")).length > 1);
      await flipBit(block, 5 * 16_422 + 4_000);
      await story.server.launch();
      await using session = await openTestSession(story.server.url);
      const { state } = await session.api.streamInfo("ROTTEN");
      if (state.messages !== 12 * 64) {
        // A server that finds the damage itself drops everything after it. Then the shorter stream is correct.
        const { manifest } = await backupStream(session, {
          stream: "ROTTEN",
          directory: story.path("noticed"),
          tool,
        });
        assert.equal(manifest.content.messages, state.messages);
        return;
      }

      const directory = story.path("alone");
      await assert.rejects(backupStream(session, { stream: "ROTTEN", directory, tool, attempts: 2 }), (error) => {
        assert.ok(isRelightError(error));
        assert.ok(["SNAPSHOT_INCOMPLETE", "SNAPSHOT_FAILED"].includes(error.code), error.message);
        // 2.15 leaves the message out and reports success. Older servers send the damaged data.
        const where =
          version === "2.15"
            ? /expected at least 768 messages in the archive but found 767 .*; missing: 6$/
            : /^the .*: msgs\/1\.blk: checksum mismatch in the record at /;
        assert.match(error.message, where);
        assert.match(error.hint, /data on the server is damaged/);
        return true;
      });
      assert.deepEqual(
        readdirSync(story.directory).filter((name) => name.includes("alone")),
        [],
      );

      const again = await relight("account", "backup", all, "--force", "--json");
      assert.equal(again.code, 3, again.stderr);
      const { streams } = summaryOf(again) as {
        readonly streams: readonly { readonly stream: string; readonly status: string }[];
      };
      assert.deepEqual(Object.fromEntries(streams.map(({ stream, status }) => [stream, status])), {
        ROTTEN: "failed",
        SOUND: "backed-up",
      });
      for (const name of readdirSync(good)) {
        assert.deepEqual(await readFile(join(all, "ROTTEN", name)), await readFile(join(good, name)), name);
      }
      assert.ok(existsSync(join(all, "SOUND", "relight.json")));
      assert.deepEqual(readdirSync(all).sort(), ["ROTTEN", "SOUND"], "no temporary directory is left");
    });
  });
}
