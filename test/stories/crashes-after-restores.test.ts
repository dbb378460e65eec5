import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { assertSameStream } from "../support/cluster-harness/assert-same-stream.ts";
import { fillStream } from "../support/fill.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import { readStream } from "../support/read-stream.ts";
import { StoryCluster } from "../support/story-cluster.ts";
import { createStream } from "../support/stream-setup.ts";
import { testedVersions } from "../support/tested-versions.ts";

const tool = "relight test";
const names = ["ONE", "TWO", "THREE"];

for (const version of testedVersions(["2.14"], "2.10", "2.12", "2.15")) {
  describe(`streams right after a restore to a cluster of nats-server ${version}`, () => {
    it("are complete after all servers have crashed and restarted", async () => {
      await using story = await StoryCluster.start(version);
      const { cluster, session, directory } = story;
      const { connection: nc } = session.api;
      const originals = [];
      for (const name of names) {
        await createStream(nc, { name, subjects: [`${name}.>`] });
        await fillStream(nc, name, { messages: 300, size: 300, kind: "json", subjects: [`${name}.a`] });
        originals.push(await readStream(nc, name));
        await backupStream(session, { stream: name, directory: join(directory, name), tool });
        await session.api.deleteStream(name);
      }
      const stored = await readBackup(directory);
      const results = await restoreStreams(session, { sources: directorySources(stored), ifExists: "fail", tool });
      for (const result of results) assert.equal(result.status, "restored", "error" in result ? result.error : "");

      await Promise.all(cluster.servers.map((server) => server.kill()));
      await Promise.all(cluster.servers.map((server) => server.launch()));
      await cluster.ready();
      for (const original of originals) await assertSameStream(nc, original);
      // The server indents log lines about streams that it recovers from its own disk.
      for (const { logPath } of cluster.servers) {
        const since = (await readFile(logPath, "utf8")).split("Starting nats-server").at(-1) ?? "";
        assert.doesNotMatch(since, /\] Starting restore for stream/, "a server began a restore anew");
      }
    });
  });
}
