import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { assertSameStream } from "../../../test/support/compare-streams.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { readStream, type StreamContents } from "../../../test/support/read-stream.ts";
import { SmallDisk } from "../../../test/support/small-disk.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import { directorySources } from "../../source/directory-source.ts";
import { AdaptiveCompression } from "./adaptive-compression.ts";

const mebibyte = 1024 * 1024;
const tool = "relight test";

describe("the choice of compression", () => {
  /** A transfer that has taken so long for its second 8 MiB. */
  function transfer(ms: number, maxUncompressedBytes?: number): AdaptiveCompression {
    let now = 0;
    const compression = new AdaptiveCompression({ monotonic: () => now }, maxUncompressedBytes);
    compression.onChunk(16 * mebibyte, false);
    compression.onAcknowledged(8 * mebibyte);
    now = ms;
    compression.onAcknowledged(16 * mebibyte);
    return compression;
  }

  it("compresses until the server has acknowledged something", () => {
    const compression = new AdaptiveCompression({ monotonic: () => 0 });
    compression.onChunk(10, false);
    assert.equal(compression.shouldCompress(mebibyte), true);
  });

  it("stops on a fast and idle link, but not if the transfer is slow for any reason", () => {
    assert.deepEqual([transfer(30).shouldCompress(mebibyte), transfer(1_000).shouldCompress(mebibyte)], [false, true]);
  });

  it("compresses while the link has a backlog, and stops when that is gone", () => {
    const compression = transfer(30);
    compression.onChunk(8 * mebibyte, false);
    assert.equal(compression.shouldCompress(mebibyte), true);
    compression.onAcknowledged(24 * mebibyte);
    assert.equal(compression.shouldCompress(mebibyte), false);
  });

  it("compresses if a small window hides the backlog", () => {
    const compression = transfer(30);
    compression.onChunk(64 * 1024, true);
    assert.equal(compression.shouldCompress(mebibyte), true);
  });

  it("leaves no more uncompressed than its limit", () => {
    const compression = transfer(30, 2 * mebibyte);
    const choices = [1, 2, 1, 1].map((mebibytes) => compression.shouldCompress(mebibytes * mebibyte));
    assert.deepEqual([choices, compression.uncompressedBytes], [[false, true, false, true], 2 * mebibyte]);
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

  /** Returns the notices. */
  async function restore(target: StoryServer, session = target.session): Promise<string[]> {
    const notices: string[] = [];
    const [result] = await restoreStreams(session, {
      sources: directorySources(await readBackup(source.path("backup"))),
      ifExists: "fail",
      tool,
      onEvent: (event) => event.kind === "notice" && notices.push(event.text),
    });
    assert.equal(result?.status, "restored", String(result?.status === "failed" && result.error));
    assertSameStream(original, await readStream(target.nc, "S"));
    return notices;
  }

  for (const version of testedVersions(["2.14"], "2.9", "2.10", "2.12")) {
    it(`may mix both kinds of block on ${version}`, async (test) => {
      let choices = 0;
      test.mock.method(AdaptiveCompression.prototype, "isLinkIdle", () => choices++ % 3 === 1);
      await using target = await StoryServer.start(version);
      assert.deepEqual(await restore(target), []);
      assert.ok(choices > 6, `${choices} choices`);
    });
  }

  it("compresses everything on a link of 160 Mbit/s, although that is on loopback", async (test) => {
    const { mock } = test.mock.method(AdaptiveCompression.prototype, "isLinkIdle");
    await using target = await StoryServer.start("2.14");
    await restore(target, (await target.through({ bytesPerSecond: 20e6 })).session);
    assert.deepEqual(new Set(mock.calls.map(({ result }) => result)), new Set([false]));
  });

  it("is repeated with compression if the staged archive has filled the disk of 2.10", async (test) => {
    using disk = SmallDisk.mount(50);
    if (!disk) return test.skip("no disk can be mounted here");
    test.mock.method(AdaptiveCompression.prototype, "isLinkIdle", () => true);
    await using target = await StoryServer.start("2.10", { storeDirectory: disk.path, maxFileStore: 1e9 });
    assert.match((await restore(target)).join(), /^retrying with compression.*restart that nats-server$/);
  });
});
