import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { runWatched } from "../../test/support/kills/run-watched.ts";
import { readStream } from "../../test/support/read-stream.ts";
import { runRelight, startRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { StoryCluster } from "../../test/support/story-cluster.ts";
import { testedCases } from "../../test/support/tested-versions.ts";

describe("a restore to a cluster that is killed in the middle of a stream", { concurrency: true }, () => {
  for (const [version, storage] of testedCases<readonly [string, "file" | "memory"]>(
    [["2.15", "file"]],
    ["2.15", "memory"],
    ["2.10", "file"],
  )) {
    it(`continues with the same command: ${version}, ${storage}`, async () => {
      await using story = await RepositoryStory.start(version, { encrypted: false });
      await using target = await StoryCluster.start(version);
      await story.server.fill("A", 1);
      await story.server.fill("B", 60, { storage });
      await story.backUp();
      const { connection } = target.session.api;
      const restore = ["restore", "latest", "-r", story.server.path("repository"), "--first", "A", "--replicas", "3"];
      const port = Number(connection.info?.port);
      let chunks = 0;
      const killed = await runWatched(
        port,
        (proxy) => startRelight(target.directory, [...restore, "-s", `127.0.0.1:${proxy}`]),
        ({ subject }) => (subject.startsWith("$JS.SNAPSHOT.RESTORE.B.") && ++chunks === 10 ? "after" : undefined),
      );
      assert.equal(killed.signal, "SIGKILL", killed.stdout + killed.stderr);

      const again = await runRelight(target.directory, [...restore, "-s", `127.0.0.1:${port}`]);
      assert.equal(again.code, 0, again.stderr);
      assert.match(again.stdout, /"A" \(already restored\)/);
      const original = await readStream(story.server.nc, "B");
      const restored = await readStream(connection, "B");
      assert.deepEqual(restored.messages, original.messages);
    });
  }
});
