import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RawBucket, RawObjectStore } from "../../../test/support/bucket-clients.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { answer, fetchMessages } from "../../../test/support/pull.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import type { DrilledStream, RestoreDrillReport } from "../../maintenance/overview/restore-drill-report.ts";
import { systemClock } from "../../system/clock.ts";
import { drillRestore, type RestoreDrillOptions } from "./drill-restore.ts";

const mebibyte = 2 ** 20;

/** Files come and go meanwhile, so a look can fail. */
function bytesIn(directory: string): number {
  try {
    const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
    return names.reduce((sum, name) => sum + statSync(join(directory, name)).size, 0);
  } catch {
    return 0;
  }
}

/** Runs a drill, and checks that it takes no more space than it has announced. */
async function drill(story: RepositoryStory, options: Partial<RestoreDrillOptions> = {}): Promise<RestoreDrillReport> {
  const directory = story.server.path("drill");
  mkdirSync(directory, { recursive: true });
  const usual = tmpdir();
  process.env.TMPDIR = directory;
  let announced = 0;
  let peak = 0;
  const timer = setInterval(() => (peak = Math.max(peak, bytesIn(directory))), 5);
  try {
    const report = await drillRestore(story.repository, {
      snapshot: "latest",
      streams: [],
      maxBytes: 10 * mebibyte,
      tool: "relight test",
      onEvent: (event) => {
        if (event.kind === "planned") announced = event.bytes;
      },
      ...options,
    });
    assert.ok(peak > 0 && peak <= announced, `it took ${peak} bytes, and announced ${announced}`);
    return report;
  } finally {
    clearInterval(timer);
    process.env.TMPDIR = usual;
  }
}

const of = ({ streams }: RestoreDrillReport, name: string): DrilledStream =>
  streams.find(({ stream }) => stream === name) ?? assert.fail(name);

describe("a drill of streams that do not fit", () => {
  for (const version of testedVersions(["2.15"], "2.9", "2.10", "2.11", "2.12", "2.14")) {
    it(`passes for every kind of stream, and accounts for each message: ${version}`, async (test) => {
      await using story = await RepositoryStory.start(version);
      const { nc, session } = story.server;
      const subjects = (name: string): string[] => [`${name}.0`, `${name}.1`];
      const kinds = {
        LOGS: {},
        WORK: { retention: "workqueue" },
        INTEREST: { retention: "interest" },
        CACHE: { storage: "memory" },
      };
      for (const [name, config] of Object.entries(kinds)) {
        await createStream(nc, { name, subjects: [`${name}.>`], ...config });
        await createConsumer(nc, name, { durable_name: "idle", filter_subject: `${name}.0` });
        await createConsumer(nc, name, { durable_name: "busy", filter_subject: `${name}.1`, ack_wait: 3_600e9 });
        await fillStream(nc, name, { messages: 800, size: 16_384, kind: "random", subjects: subjects(name) });
        // It waits for acknowledgements in both parts.
        const deliveries = await fetchMessages(nc, name, "busy", 398);
        await answer(nc, [...deliveries.slice(3, 20), ...deliveries.slice(390, 395)]);
      }
      await createStream(nc, { name: "MIRROR", mirror: { name: "LOGS" } });
      await createStream(nc, { name: "SOURCED", sources: [{ name: "LOGS" }] });
      await story.server.fill("SMALL", 1);
      const bucket = await RawBucket.create(nc, "KEYS");
      const keys = Array.from({ length: 1_600 }, (_, index) => `${bucket.prefix}${index % 2 ? index : "hot"}`);
      await publishAll(
        nc,
        keys.map((subject) => ({ subject, payload: randomBytes(16_384) })),
      );
      const files = await RawObjectStore.create(nc, "FILES");
      await files.put("large", randomBytes(12 * mebibyte), { chunkBytes: 128 * 1024 });
      for (const copy of ["MIRROR", "SOURCED"])
        await eventually(async () => assert.equal((await session.api.streamInfo(copy)).state.messages, 800));
      await story.backUp();
      test.mock.method(process, "constrainedMemory", () => 20 * mebibyte);

      const report = await drill(story);
      assert.deepEqual(
        report.streams.flatMap(({ stream, differences }) => differences.map((text) => `${stream}: ${text}`)),
        [],
      );
      assert.equal(of(report, "SMALL").partial, undefined);
      for (const name of [...Object.keys(kinds), "MIRROR", "SOURCED", "KV_KEYS", "OBJ_FILES"]) {
        const { partial: { restored, read } = assert.fail(`all of ${name} was restored`), notes } = of(report, name);
        const { state } = await session.api.streamInfo(name);
        assert.ok(restored.messages > 0 && read.lastSequence < restored.firstSequence, name);
        assert.deepEqual(
          [name, read.messages + restored.messages, read.bytes + restored.bytes],
          [name, state.messages, state.bytes],
        );
        assert.doesNotMatch(String(notes), /is damaged|as requested/);
      }
    });
  }

  it("says of the whole stream what has expired, and which objects are broken", async (test) => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    await story.server.fill("BRIEF", 12, { max_age: 3_600e9 });
    const files = await RawObjectStore.create(nc, "FILES");
    for (const name of ["old", "new"]) await files.put(name, randomBytes(7 * mebibyte), { chunkBytes: 128 * 1024 });
    await session.api.request("STREAM.MSG.DELETE.OBJ_FILES", { seq: 2 });
    await story.backUp();
    test.mock.method(systemClock, "now", () => Date.now() + 2 * 3_600_000);
    const report = await drill(story);
    assert.match(String(of(report, "BRIEF").notes), /a restore would drop 768 of 768 messages/);
    assert.match(String(of(report, "OBJ_FILES").notes), /object "old" is damaged/);
    assert.doesNotMatch(String(of(report, "OBJ_FILES").notes), /object "new"/);
  });

  it("has room for the gaps of a bucket whose keys change often", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc } = story.server;
    const { prefix } = await RawBucket.create(nc, "KEYS");
    const subjects = Array.from({ length: 100_000 }, (_, index) => `${prefix}${index % 500 ? "hot" : index}`);
    await fillStream(nc, "KV_KEYS", { messages: subjects.length, size: 10, kind: "random", subjects });
    await story.backUp();
    assert.ok((await drill(story)).passed);
  });

  it("takes the part from a moment between two backups", async () => {
    await using story = await RepositoryStory.start("2.15");
    const more = (messages: number): Promise<unknown> =>
      fillStream(story.server.nc, "LOGS", { messages, size: 16_384, kind: "random", subjects: ["LOGS.0"] });
    await story.server.fill("LOGS", 1);
    await story.backUp();
    await more(736);
    await sleep(1_100);
    const snapshot = await story.moment();
    await sleep(1_100);
    await more(800);
    await story.backUp();
    const { differences, partial } = of(await drill(story, { snapshot }), "LOGS");
    assert.deepEqual([differences, partial?.read.firstSequence, partial?.restored.lastSequence], [[], 1, 800]);
  });

  it("fails if a restore would refuse the whole stream, and not its part", async (test) => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    await createStream(nc, { name: "CACHE", subjects: ["CACHE.>"], storage: "memory", max_msgs_per_subject: 1 });
    // A server before 2.15 gets a message for each gap, and this many gaps are too many.
    for (let count = 0; count <= 2_001_000; count++) {
      nc.publish(count === 0 ? "CACHE.first" : "CACHE.hot");
      if (count % 5_000 === 0)
        await eventually(async () => assert.ok((await session.api.streamInfo("CACHE")).state.last_seq > count));
    }
    await nc.request("CACHE.hot", "", { timeout: 60_000 });
    const subjects = Array.from({ length: 800 }, (_, index) => `CACHE.${index}`);
    await fillStream(nc, "CACHE", { messages: 800, size: 16_384, kind: "random", subjects });
    await story.backUp();
    test.mock.method(process, "constrainedMemory", () => 20 * mebibyte);
    const { differences } = of(await drill(story, { serverVersion: "2.10" }), "CACHE");
    assert.match(String(differences), /^a full restore of the stream would fail: .*too many deleted sequence numbers/);
  });
});
