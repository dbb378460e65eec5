import assert from "node:assert/strict";
import { it } from "node:test";
import { restoreStreams } from "../../test/support/flat-restores.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { readBackup } from "../archive/read-backup.ts";
import { backupStream } from "../backup/stream/backup-stream.ts";
import { directorySources } from "../source/directory-source.ts";
import { reportPending } from "./report-pending.ts";

it("a terminal shows the way back before a stream is replaced", async ({ mock }) => {
  await using server = await StoryServer.start("2.10");
  const { session } = server;
  await createStream(server.nc, { name: "ONE", subjects: ["one"] });
  await backupStream(session, { stream: "ONE", directory: server.path("one"), tool: "test" });
  process.stderr.isTTY = true;
  const written = mock.method(process.stderr, "write", () => true);
  await restoreStreams(session, {
    sources: directorySources(await readBackup(server.path("one"))),
    pending: await reportPending(session.api, { registry: undefined }),
    ifExists: "replace",
    tool: "test",
  });
  const text = written.mock.calls.map((call) => call.arguments[0]).join("");
  assert.match(text, /recover the stream with:\s+relight stream restore \S+before-restore/);
});
