import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { readStream } from "../../test/support/read-stream.ts";
import { runRelight, startRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { StoryCluster } from "../../test/support/story-cluster.ts";
import { testedCases } from "../../test/support/tested-versions.ts";

describe("a restore to a cluster that is killed in the middle of a stream", { concurrency: true }, () => {
  for (const [version, storage] of testedCases<readonly [string, "file" | "memory"]>(
    [
      ["2.15", "file"],
      ["2.15", "memory"],
    ],
    ["2.10", "file"],
  )) {
    it(`continues with the same command: ${version}, ${storage}`, async () => {
      await using story = await RepositoryStory.start(version, { encrypted: false });
      await using target = await StoryCluster.start(version);
      await story.server.fill("A", 1);
      await story.server.fill("B", 60, { storage });
      await story.backUp();
      const { connection } = target.session.api;
      const place = ["-r", story.server.path("repository"), "-s", connection.getServer()];
      const command = ["restore", "latest", ...place, "--first", "A", "--replicas", "3"];
      const { child, ended } = startRelight(target.directory, command);
      let chunks = 0;
      const watching = connection.subscribe("$JS.SNAPSHOT.RESTORE.B.*", {
        callback: () => void (++chunks === 10 && child.kill("SIGKILL")),
      });
      assert.equal((await ended).signal, "SIGKILL");
      watching.unsubscribe();

      const again = await runRelight(target.directory, command);
      assert.equal(again.code, 0, again.stderr);
      assert.match(again.stdout, /"A" is restored already/);
      const [original, restored] = [await readStream(story.server.nc, "B"), await readStream(connection, "B")];
      assert.deepEqual(restored.messages, original.messages);
    });
  }
});
