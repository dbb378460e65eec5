import assert from "node:assert/strict";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { lastDrills } from "../../maintenance/overview/last-drills.ts";
import type { DrilledStream, RestoreDrillReport } from "../../maintenance/overview/restore-drill-report.ts";
import type { Repository } from "../../repository/repository.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import { drillRestore } from "./drill-restore.ts";
import { checkDrillSpace, findDrillSpace } from "./drill-space.ts";
import { MessageAges } from "./message-ages.ts";

const { signal } = new AbortController();
const drill = (repository: Repository, liftMaxAge = false): Promise<RestoreDrillReport> =>
  drillRestore(repository, {
    snapshot: "latest",
    streams: [],
    liftMaxAge,
    tool: "relight test",
    signal,
    onEvent: () => {},
  });

describe("a restore drill", () => {
  for (const version of testedVersions(["2.15"], "2.10", "2.9", "2.12", "2.14")) {
    it(`finds that all kinds of streams come back, on the version that was backed up: ${version}`, async () => {
      await using story = await RepositoryStory.start(version);
      const { nc, session } = story.server;
      await createStream(nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
      await createStream(nc, { name: "COPY", sources: [{ name: "ORDERS" }] });
      await createStream(nc, { name: "WORK", subjects: ["WORK.>"], retention: "workqueue", storage: "memory" });
      await createStream(nc, { name: "KV_SHORT", subjects: ["KV_SHORT.>"], max_msgs_per_subject: 1, max_age: 5e9 });
      await createConsumer(nc, "ORDERS", { durable_name: "billing", ack_policy: "explicit" });
      await createConsumer(nc, "ORDERS", { durable_name: "passing", ack_policy: "explicit", mem_storage: true });
      await createConsumer(nc, "WORK", { durable_name: "worker", ack_policy: "explicit" });
      for (const stream of ["ORDERS", "WORK", "KV_SHORT"]) await story.publish(stream, 50);
      await eventually(async () => assert.equal((await session.api.streamInfo("COPY")).state.messages, 50));
      const { snapshot } = await story.backUp();
      // Longer ago than they may live on a server.
      await eventually(async () => assert.equal((await session.api.streamInfo("KV_SHORT")).state.messages, 0));
      const { passed, streams, serverVersion } = await drill(story.repository, true);
      const found = streams.map(({ stream, messages, consumers, differences }) => {
        return [stream, messages, consumers, differences];
      });
      assert.deepEqual(found.sort(), [
        ["COPY", 50, 0, []],
        ["KV_SHORT", snapshot.streams.find(({ stream }) => stream === "KV_SHORT")?.messages, 0, []],
        ["ORDERS", 50, 1, []],
        ["WORK", 50, 1, []],
      ]);
      assert.ok(passed);
      assert.equal(serverVersion, session.api.serverVersion.text);
    });
  }

  it("fails streams that a restore refuses or shortens, and says what it changes in memory", async () => {
    await using story = await RepositoryStory.start("2.10");
    const { nc, session } = story.server;
    await createStream(nc, { name: "CACHE", subjects: ["CACHE.>"], storage: "memory" });
    await createStream(nc, { name: "MIRROR", mirror: { name: "CACHE" }, storage: "memory" });
    await createStream(nc, { name: "BRIEF", subjects: ["BRIEF.>"], max_age: 55e9 });
    await createStream(nc, { name: "LONG", subjects: ["LONG.>"], max_age: 3_600e9 });
    for (const stream of ["CACHE", "BRIEF", "LONG"]) await story.publish(stream, 10);
    await eventually(async () => assert.equal((await session.api.streamInfo("MIRROR")).state.messages, 10));
    await story.backUp();
    const { passed, streams } = await drill(story.repository);
    const of = (name: string): DrilledStream => streams.find(({ stream }) => stream === name) ?? assert.fail(name);
    assert.ok(!passed);
    assert.match(String(of("MIRROR").differences), /cannot restore the messages of a mirror with memory storage/);
    assert.deepEqual([of("BRIEF").differences, of("BRIEF").messages], [[], 10]);
    assert.deepEqual([of("LONG").differences, of("CACHE").differences, of("CACHE").messages], [[], [], 10]);
    assert.match(String(of("CACHE").notes), /get new timestamps/);
  });

  it("counts the messages that have expired since the backup", () => {
    const minutesAgo = (minutes: number): bigint => BigInt(Date.now() - minutes * 60_000) * 1_000_000n;
    const ages = new MessageAges({ name: "S", max_age: 3_600e9 });
    ages.messages({ count: 3, rows: { timestamp: [70, 59.5, 1].map(minutesAgo) } } as unknown as EntryBatch);
    assert.match(String(ages.notes()), /a restore would drop 1 of 3 messages/);
  });

  it("fails for a stream that cannot be read, and proves the others; the repository tells both later", async () => {
    await using story = await RepositoryStory.start("2.15");
    for (const stream of ["GOOD", "BAD"]) {
      await createStream(story.server.nc, { name: stream, subjects: [`${stream}.>`] });
      await story.publish(stream, 10);
      await story.backUp();
    }
    const { snapshot } = await story.backUp();
    assert.deepEqual(
      (await drill(story.repository)).streams.map(({ backedUpAt }) => backedUpAt).sort(),
      snapshot.streams.map(({ takenAt }) => takenAt).sort(),
      "the time of the backup, although it has reused the records",
    );
    const packs = await readdir(join(story.store.address, "packs"));
    const [entry] = (await story.repository.readSnapshot((await story.repository.snapshots()).at(-1) ?? assert.fail()))
      .streams;
    assert.equal(entry?.stream, "BAD");
    const pack = packs.find((name) => entry.packs.includes(name)) ?? assert.fail("no pack");
    const path = join(story.store.address, "packs", pack);
    const bytes = await readFile(path);
    bytes[bytes.length - 1] = (bytes.at(-1) as number) ^ 1;
    await writeFile(path, bytes);
    const repository = await story.open();
    const { passed, streams } = await drill(repository);
    assert.ok(!passed);
    assert.deepEqual(streams.map(({ stream, differences }) => [stream, differences.length]).sort(), [
      ["BAD", 1],
      ["GOOD", 0],
    ]);
    const history = (await lastDrills(repository)).map(({ stream, proven, failed }) => {
      return [stream, proven !== undefined, failed !== undefined];
    });
    assert.deepEqual(history.sort(), [
      ["BAD", true, true],
      ["GOOD", true, false],
    ]);
  });

  it("neither passes nor stores a report without a stream", async (context) => {
    const scene = await RepositoryScene.start(context);
    const orders = await scene.backup("ORDERS", 2);
    await scene.snapshot(2, [orders]);
    const shard = [0, 1].map((index) => ({ index, count: 2 })).find((candidate) => !isInShard(orders, candidate));
    const options = { snapshot: "latest", streams: [], tool: "relight test", shard };
    const { passed, isSkipped } = await drillRestore(scene.repository, options);
    assert.deepEqual([passed, isSkipped], [false, true]);

    await scene.snapshot(1, [{ ...orders, vanishedAt: hoursAgo(1) }]);
    await assert.rejects(drill(scene.repository), { code: "NO_STREAMS" });
    await assert.rejects(drillRestore(scene.repository, options), { code: "NO_STREAMS" });
    assert.deepEqual(await scene.names("reports/"), []);
  });

  it("does not begin where the disk, the budget or the memory is too small", async () => {
    const plan = { batches: [], bytes: 1_000, memoryBytes: 100 };
    const room = await findDrillSpace(".", undefined);
    checkDrillSpace(plan, room);
    assert.throws(() => checkDrillSpace({ ...plan, bytes: Number.MAX_SAFE_INTEGER }, room), { code: "FILE_SYSTEM" });
    assert.throws(() => checkDrillSpace(plan, { ...room, budget: 999 }), /the limit is 999 B/);
    assert.throws(() => checkDrillSpace(plan, { ...room, memory: 150 }), /200 B of memory/);
  });
});
