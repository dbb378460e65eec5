import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { publishOne } from "../support/publish.ts";
import { runRelight, summaryOf } from "../support/relight-process.ts";
import { createStream } from "../support/stream-setup.ts";
import { inTemporaryDirectory } from "../support/temporary-directory.ts";

describe("reasons from the server", () => {
  it("are shown with a hint: a stream that an older version does not support is offline, and not lost", async () => {
    await inTemporaryDirectory(async (home) => {
      const storeDirectory = join(home, "store");
      {
        await using newer = await LocalServer.start({ version: "2.14", storeDirectory });
        await using session = await openTestSession(newer.url);
        await createStream(session.api.connection, { name: "NEW", subjects: ["new"], allow_batched: true });
        await createStream(session.api.connection, { name: "OLD", subjects: ["old"] });
      }
      await using older = await LocalServer.start({ version: "2.12", storeDirectory });
      const server = ["--server", older.url];
      const listed = await runRelight(home, ["stream", "ls", ...server]);
      assert.equal(listed.code, 3, listed.stderr);
      assert.match(listed.stdout, /^NEW +not responding/m);
      assert.match(listed.stderr, /^NEW: unsupported/m);
      const run = await runRelight(home, ["account", "backup", join(home, "all"), "--json", ...server]);
      assert.equal(run.code, 3, run.stderr);
      const { streams } = summaryOf(run) as {
        readonly streams: readonly { readonly stream: string; readonly status: string; readonly error?: object }[];
      };
      const fates = Object.fromEntries(streams.map((one) => [one.stream, one]));
      assert.equal(fates.OLD?.status, "backed-up");
      assert.match(
        JSON.stringify(fates.NEW?.error),
        /STREAM_OFFLINE.*unsupported.*cannot read data written by a newer version\. No data is lost/,
      );
      const alone = await runRelight(home, ["stream", "backup", "NEW", join(home, "new"), ...server]);
      assert.equal(alone.code, 14, alone.stderr);
      assert.match(alone.stderr, /unsupported[\s\S]*written by a newer version/);
    });
  });

  it("are shown with a hint: no space for max_bytes", async () => {
    await inTemporaryDirectory(async (home) => {
      const backup = join(home, "backup");
      {
        await using large = await LocalServer.start({ version: "2.15" });
        await using session = await openTestSession(large.url);
        await createStream(session.api.connection, { name: "WIDE", subjects: ["wide"], max_bytes: 50_000_000 });
        await publishOne(session.api.connection, { subject: "wide", payload: "x" });
        assert.equal((await runRelight(home, ["stream", "backup", "WIDE", backup, "--server", large.url])).code, 0);
      }
      for (const version of ["2.10", "2.15"]) {
        await using small = await LocalServer.start({ version, maxFileStore: 10_000_000 });
        const run = await runRelight(home, ["stream", "restore", backup, "--server", small.url]);
        assert.equal(run.code, 1, run.stderr);
        assert.match(run.stderr, /insufficient storage resources.*reserves 50,000,000 bytes \(max_bytes\)/);
        assert.match(run.stderr, /hint: A stream reserves its full max_bytes.*Lower max_bytes/);
      }
    });
  });
});
