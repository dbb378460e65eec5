import assert from "node:assert/strict";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import { restoreStreams } from "../../test/support/flat-restores.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { readStream, type StreamContents } from "../../test/support/read-stream.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { deleteMessage } from "../../test/support/stream-setup.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";
import { readBackup } from "../archive/read-backup.ts";
import { backupStream } from "../backup/stream/backup-stream.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import type { Session } from "../jetstream/session.ts";
import { directorySources } from "../source/directory-source.ts";

/** The state of a stream, with the counts of its subjects and its deleted sequences. */
async function stateOf({ api }: Session): Promise<unknown> {
  const { state } = await api.request<{ state: unknown }>("STREAM.INFO.ORDERS", {
    deleted_details: true,
    subjects_filter: ">",
  });
  return state;
}

/** A backup of format v2 with several blocks, many subjects, and gaps of all kinds. */
describe("the index.db of a restore", () => {
  let source: StoryServer;
  let contents: StreamContents;
  before(async () => {
    source = await StoryServer.start("2.15");
    await source.fill("ORDERS", 26);
    for (const sequence of [2, 3, 700, 701, 702, 1663]) await deleteMessage(source.nc, "ORDERS", sequence, false);
    // Delete every eighth message, and then a range.
    await source.session.api.request("STREAM.PURGE.ORDERS", { filter: "ORDERS.5", seq: 600 });
    for (let sequence = 801; sequence <= 820; sequence++) await deleteMessage(source.nc, "ORDERS", sequence, false);
    contents = await readStream(source.nc, "ORDERS");
    await backupStream(source.session, { stream: "ORDERS", directory: source.path("backup"), tool: "relight test" });
  });
  after(() => source[Symbol.asyncDispose]());

  for (const version of testedVersions(["2.10"], "2.12", "2.14")) {
    it(`V1-76: gives ${version} the same state as without it, and the server need not read every block`, async () => {
      await using server = await LocalServer.start({ version });
      const index = join(server.storeDirectory, "jetstream", "$G", "streams", "ORDERS", "msgs", "index.db");
      let restored: unknown;
      {
        await using session = await openTestSession(server.url);
        const [result] = await restoreStreams(session, {
          sources: directorySources(await readBackup(source.path("backup"))),
          ifExists: "fail",
          tool: "relight test",
        });
        assert.equal(result?.status, "restored", JSON.stringify(result));
        assert.equal(result.plan.route, "as-v1");
        restored = await stateOf(session);
      }
      assert.equal((await readFile(index)).subarray(0, 2).toString("hex"), "0b01", "ours, of version 1");
      assert.doesNotMatch(await readFile(server.logPath, "utf8"), /state from index|stream state/i);

      await server.kill();
      await rm(index);
      await server.launch();
      await using session = await openTestSession(server.url);
      assert.deepEqual(await stateOf(session), restored);
      assertSameStream(contents, await readStream(session.api.connection, "ORDERS"), { created: true });
    });
  }
});
