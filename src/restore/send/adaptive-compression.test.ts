import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { assertSameStream } from "../../../test/support/compare-streams.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { restoreStreams, type StreamRestoreResult } from "../../../test/support/flat-restores.ts";
import { readStream, type StreamContents } from "../../../test/support/read-stream.ts";
import { SmallDisk } from "../../../test/support/small-disk.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import type { Session } from "../../jetstream/session.ts";
import { directorySources } from "../../source/directory-source.ts";
import { AdaptiveCompression } from "./adaptive-compression.ts";

const mebibyte = 1024 * 1024;
const tool = "relight test";

describe("the choice of compression", () => {
  /** A transfer that has taken so long for its second 8 MiB. */
  function transfer(ms: number): AdaptiveCompression {
    let now = 0;
    const compression = new AdaptiveCompression({ monotonic: () => now });
    compression.onChunk(16 * mebibyte, false);
    compression.onAcknowledged(8 * mebibyte);
    now = ms;
    compression.onAcknowledged(16 * mebibyte);
    return compression;
  }

  it("compresses until the server has acknowledged something", () => {
    const compression = new AdaptiveCompression({ monotonic: () => 0 });
    compression.onChunk(10, false);
    assert.equal(compression.isLinkIdle(), false);
  });

  it("stops on a fast and idle link, but not if the transfer is slow for any reason", () => {
    assert.deepEqual([transfer(30).isLinkIdle(), transfer(1_000).isLinkIdle()], [true, false]);
  });

  it("compresses while the link has a backlog, and stops when that is gone", () => {
    const compression = transfer(30);
    compression.onChunk(8 * mebibyte, false);
    assert.equal(compression.isLinkIdle(), false);
    compression.onAcknowledged(24 * mebibyte);
    assert.equal(compression.isLinkIdle(), true);
  });

  it("compresses if a small window hides the backlog", () => {
    const compression = transfer(30);
    compression.onChunk(64 * 1024, true);
    assert.equal(compression.isLinkIdle(), false);
  });
});

describe("a restore of 30 MiB that compress well", () => {
  let source: StoryServer;
  let original: StreamContents;

  before(async () => {
    source = await StoryServer.start("2.15");
    await createStream(source.nc, { name: "S", subjects: ["s"] });
    await fillStream(source.nc, "S", { messages: 1_900, size: 16 * 1024, kind: "json", subjects: ["s"] });
    original = await readStream(source.nc, "S");
    await backupStream(source.session, { stream: "S", directory: source.path("backup"), tool });
  });
  after(() => source[Symbol.asyncDispose]());

  async function tryRestore(session: Session): Promise<StreamRestoreResult | undefined> {
    const sources = directorySources(await readBackup(source.path("backup")));
    return (await restoreStreams(session, { sources, ifExists: "fail", tool }))[0];
  }

  async function restore(target: StoryServer, session = target.session): Promise<void> {
    const result = await tryRestore(session);
    assert.equal(result?.status, "restored", String(result?.status === "failed" && result.error));
    assertSameStream(original, await readStream(target.nc, "S"));
  }

  for (const version of testedVersions(["2.14"], "2.12")) {
    it(`may mix both kinds of block on ${version}`, async (test) => {
      let choices = 0;
      test.mock.method(AdaptiveCompression.prototype, "isLinkIdle", () => choices++ % 3 === 1);
      await using target = await StoryServer.start(version);
      await restore(target);
      assert.ok(choices > 6, `${choices} choices`);
    });
  }

  it("compresses everything on a link of 160 Mbit/s, although that is on loopback", async (test) => {
    const { mock } = test.mock.method(AdaptiveCompression.prototype, "isLinkIdle");
    await using target = await StoryServer.start("2.14");
    await restore(target, (await target.through({ bytesPerSecond: 20e6 })).session);
    assert.deepEqual(new Set(mock.calls.map(({ result }) => result)), new Set([false]));
  });

  it("fits on a disk of 50 MiB on 2.10, which stages the archive, however fast the link is", async (test) => {
    using disk = SmallDisk.mount(50);
    if (!disk) return test.skip("no disk can be mounted here");
    test.mock.method(AdaptiveCompression.prototype, "isLinkIdle", () => true);
    await using target = await StoryServer.start("2.10", { storeDirectory: disk.path, maxFileStore: 1e9 });
    await restore(target);
  });

  it("names the full disk if 2.10 cannot even stage the archive", async (test) => {
    using disk = SmallDisk.mount(4);
    if (!disk) return test.skip("no disk can be mounted here");
    await using target = await StoryServer.start("2.10", { storeDirectory: disk.path, maxFileStore: 1e9 });
    const result = await tryRestore(target.session);
    // The server answers the chunk and the request with different words, and either answer may arrive first.
    const message = String(result?.status === "failed" && result.error);
    assert.match(message, /storage failure during restore|no space left on device/);
    assert.match(message, /The server's disk was temporarily full/);
  });
});
