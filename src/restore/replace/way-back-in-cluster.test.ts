import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { fillStream } from "../../../test/support/fill.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import { LocalCluster } from "../../drill/servers/local-cluster.ts";
import { directorySources } from "../../source/directory-source.ts";

const tool = "relight test";

describe("a stream whose max_bytes takes nearly all room on the servers of a cluster", () => {
  it("is replaced, and put back after a failure", async (t) => {
    await using cluster = await LocalCluster.start({ version: "2.14", maxFileStore: 4_000_000 });
    await using session = await openTestSession(cluster.url);
    const { api } = session;
    const parent = await mkdtemp(join(tmpdir(), "relight-way-back-"));
    t.after(() => rm(parent, { recursive: true, force: true }));
    const directory = join(parent, "backup");
    await createStream(api.connection, { name: "S", num_replicas: 3, max_bytes: 3_900_000 });
    await fillStream(api.connection, "S", { messages: 50, size: 10_000, kind: "random", subjects: ["S"] });
    await backupStream(session, { stream: "S", directory, tool });
    const stored = await readBackup(directory);
    for (const losesArchive of [false, true]) {
      const [result] = await restoreStreams(session, {
        sources: directorySources(stored),
        tool,
        ifExists: "replace",
        onEvent: ({ kind }) => {
          if (losesArchive && kind === "safety-backup") rmSync(directory, { recursive: true });
        },
      });
      const outcome = result && "error" in result ? result.error.message : String(result?.status);
      assert.match(outcome, losesArchive ? /rolled back to its original state$/ : /^restored$/);
      const { config, state } = await api.streamInfo("S");
      assert.deepEqual([state.messages, config.max_bytes, config.description ?? ""], [50, 3_900_000, ""]);
    }
  });
});
