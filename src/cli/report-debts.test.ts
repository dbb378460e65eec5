import assert from "node:assert/strict";
import { it } from "node:test";
import { readBackup } from "../backups/read-backup.ts";
import { backupStream } from "../operations/stream-backup/backup-stream.ts";
import { restoreStreams } from "../operations/stream-restore/restore-streams.ts";
import { StoryServer } from "../testing/story-server.ts";
import { createStream } from "../testing/stream-setup.ts";
import { reportDebts } from "./report-debts.ts";

it("a terminal shows the way back before a stream is replaced", async ({ mock }) => {
  await using server = await StoryServer.start("2.10");
  const { session } = server;
  await createStream(server.nc, { name: "ONE", subjects: ["one"] });
  await backupStream(session, { stream: "ONE", directory: server.path("one"), tool: "test" });
  process.stderr.isTTY = true;
  const written = mock.method(process.stderr, "write", () => true);
  await restoreStreams(session, {
    stored: await readBackup(server.path("one")),
    debts: await reportDebts(session.api, { registry: undefined }),
    wishes: { ifExists: "replace" },
    tool: "test",
  });
  const text = written.mock.calls.map((call) => call.arguments[0]).join("");
  assert.match(text, /get it back with:\s+relight stream restore \S+before-restore/);
});
