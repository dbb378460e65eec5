import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CrashingStore } from "../../../test/support/crashing-store.ts";
import { ErasureStory } from "../../../test/support/erasure-story.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { testedCases, widens } from "../../../test/support/tested-versions.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { releaseStream } from "../../maintenance/release/release-stream.ts";
import { pruneRepository } from "../../repository/retention/prune.ts";

const secret = "Ada-Lovelace-1815";

describe("a message that is erased on the server", () => {
  for (const key of testedCases(["a full key"], "a write-only key")) {
    it(`RP-65: is in no object a week later, also where other streams share its packs: ${key}`, async () => {
      await using erasure = await ErasureStory.start("2.15");
      const { repository: full } = erasure;
      const repository = key === "a full key" ? full : await erasure.story.openWriteOnly(full);
      const inLarge = await erasure.fill("LARGE", { messages: 200, size: 16_384, text: `${secret}-large` });
      const inSmall = await erasure.fill("SMALL", { size: 10, text: `${secret}-small` });
      await erasure.fill("STILL");
      await erasure.backUp({}, repository);
      // The small segment is written again, and its first copy stays in a pack that the others need.
      await erasure.publish("SMALL", { size: 10 });
      await erasure.backUp({}, repository);
      await erasure.erase("LARGE", inLarge);
      await erasure.erase("SMALL", inSmall);
      await erasure.backUp({}, repository);
      await erasure.forgetOlder();
      assert.deepEqual([await erasure.holds(`${secret}-large`), await erasure.holds(`${secret}-small`)], [true, true]);
      for (let day = 0; day < 7; day++) {
        erasure.wait(24);
        assert.deepEqual((await erasure.backUp({}, repository)).repack.left, []);
      }
      await erasure.forgetOlder();
      assert.equal(await erasure.holds(secret), false);
      await erasure.assertRestores(["LARGE", "SMALL", "STILL"]);
      erasure.wait(7 * 24);
      assert.equal((await erasure.backUp({}, repository)).repack.packs, 0);
    });

    it(`RP-65: is in no object after one backup with a repack, however it was deleted: ${key}`, async () => {
      await using erasure = await ErasureStory.start("2.10");
      const { nc, session } = erasure.story.server;
      const repository =
        key === "a full key" ? erasure.repository : await erasure.story.openWriteOnly(erasure.repository);
      const erased = await erasure.fill("QUEUE", { text: secret, config: { retention: "workqueue" } });
      await erasure.fill("PURGED", { text: secret });
      await erasure.fill("KEYS", { text: secret, config: { max_msgs_per_subject: 5, allow_rollup_hdrs: true } });
      await erasure.fill("STILL");
      await publishAll(nc, [{ subject: "KEYS.7", payload: secret }]);
      await erasure.publish("KEYS", { messages: 6, size: 8_000 });
      await erasure.backUp({}, repository);
      await erasure.erase("QUEUE", erased);
      for (const stream of ["PURGED", "KEYS"])
        await session.api.request(`STREAM.PURGE.${stream}`, { filter: `${stream}.${secret}` });
      await publishAll(nc, [{ subject: "KEYS.7", headers: [["Nats-Rollup", "sub"]] }]);
      const { repack } = await erasure.backUp({ repack: true }, repository);
      assert.deepEqual([repack.packs, repack.left, repack.kept], [1, [], []]);
      assert.equal(await erasure.holds(secret), true);
      await erasure.forgetOlder();
      assert.equal(await erasure.holds(secret), false);
      await erasure.assertRestores(["QUEUE", "PURGED", "KEYS", "STILL"]);
    });
  }

  it(
    "RP-65: stays while a kept backup or a stream out of reach needs its pack, and the repack says so",
    widens,
    async () => {
      await using erasure = await ErasureStory.start("2.15");
      const { repository, story } = erasure;
      const erased = await erasure.fill("S", { text: secret });
      for (const name of ["GONE", "PURGED", "EXCLUDED"]) await erasure.fill(name);
      await erasure.backUp();
      await erasure.erase("S", erased);
      await story.server.session.api.deleteStream("GONE");
      await story.server.session.api.request("STREAM.PURGE.PURGED", { keep: 20 });
      const options = { repack: true, exclude: ["EXCLUDED"] };
      const { left, kept } = (await erasure.backUp(options, await story.openWriteOnly(repository))).repack;
      assert.deepEqual(
        [left, kept].map((some) => some.map(({ stream }) => stream).sort()),
        [["EXCLUDED"], ["GONE", "PURGED"]],
      );
      assert.deepEqual((await erasure.backUp({ exclude: ["EXCLUDED"] })).repack.left, []);
      await erasure.forgetOlder();
      assert.equal(await erasure.holds(secret), true);
      for (const { stream } of kept) await releaseStream(repository, stream, { tool: "test" });
      await erasure.forgetOlder();
      assert.equal(await erasure.holds(secret), false);
      await erasure.assertRestores(["S", "PURGED", "EXCLUDED"]);
    },
  );

  it("RP-65: leaves a pack that several shards need, which none repacks before", widens, async () => {
    await using erasure = await ErasureStory.start("2.15");
    const names = ["A", "B", "C", "D", "E", "F"];
    const erased = await erasure.fill("A", { text: secret });
    for (const name of names.slice(1)) await erasure.fill(name);
    await erasure.backUp();
    const round = (): Promise<readonly number[]> =>
      Array.fromAsync([0, 1], async (index) => {
        return (await erasure.backUp({ repack: true, shard: { index, count: 2 } })).repack.packs;
      });
    assert.deepEqual(await round(), [0, 0]);
    await erasure.erase("A", erased);
    // The first shard may run before the one that sees the deletion.
    await round();
    await erasure.backUp({ shard: { index: 0, count: 2 } });
    await erasure.forgetOlder();
    assert.equal(await erasure.holds(secret), false);
  });
});

describe("a repack", () => {
  it("RP-66: loses nothing if it is killed at any write, or a prune runs before each of its writes", async () => {
    await using erasure = await ErasureStory.start("2.15");
    const { repository } = erasure;
    const erased = await erasure.fill("S", { messages: 300, text: secret });
    await erasure.fill("STILL");
    await erasure.backUp();
    await erasure.erase("S", erased);
    await erasure.backUp();
    let kills = 0;
    for (let hasCrashed = true; hasCrashed && kills < 20; kills++) {
      const crashing = new CrashingStore(repository.store, kills, "nothing");
      await erasure.backUp({ repack: true }, repository.through(crashing.store)).catch(() => {});
      hasCrashed = crashing.hasCrashed;
      await erasure.forgetOlder();
      await erasure.assertRestores(["S"]);
    }
    assert.ok(kills > 5 && kills < 20, `${kills} kills`);
    // Until then, the notes of the killed runs keep their packs.
    erasure.wait(31 * 24);
    await erasure.erase("S", erased + 1);
    const pruned = watchedStore(repository.store, async ({ kind }, work) => {
      for (let step = 0; kind === "put" && step < 2; step++) await pruneRepository(repository, { graceMs: 0 });
      return await work();
    });
    assert.equal((await erasure.backUp({ repack: true }, repository.through(pruned))).repack.packs, 1);
    await erasure.forgetOlder();
    assert.equal(await erasure.holds(secret), false);
    await erasure.assertRestores(["S", "STILL"]);
  });

  it("RP-66: is done again by the next backup, if one that overlapped it has kept the old packs", widens, async () => {
    await using erasure = await ErasureStory.start("2.15");
    const { repository } = erasure;
    const erased = await erasure.fill("S", { text: secret });
    await erasure.backUp();
    await erasure.erase("S", erased);
    const overlapped = watchedStore(repository.store, async ({ kind, name }, work) => {
      if (kind === "put" && /^snapshots\/\d/.test(name)) await erasure.backUp();
      return await work();
    });
    await erasure.backUp({ repack: true }, repository.through(overlapped));
    assert.deepEqual([(await erasure.backUp()).repack.packs, (await erasure.backUp()).repack.packs], [1, 0]);
    await erasure.forgetOlder();
    assert.equal(await erasure.holds(secret), false);
    await erasure.assertRestores(["S"]);
  });

  it("RP-66: with a write-only key, reports and keeps what a purge takes while it runs", async () => {
    await using erasure = await ErasureStory.start("2.15");
    const { repository, story } = erasure;
    const erased = await erasure.fill("S", { text: secret });
    await erasure.publish("S");
    const writer = await story.openWriteOnly(repository);
    await erasure.backUp({}, writer);
    await erasure.erase("S", erased);
    let purge: Promise<unknown> | undefined;
    const store = watchedStore(repository.store, async ({ kind, name }, work) => {
      if (kind === "put" && name.startsWith("packs/"))
        purge ??= story.server.session.api.request("STREAM.PURGE.S", { keep: 10 });
      await purge;
      return await work();
    });
    const { snapshot } = await erasure.backUp({ repack: true }, writer.through(store));
    assert.deepEqual(
      snapshot.unexpected.map(({ code }) => code),
      ["messages-lost"],
    );
    await erasure.forgetOlder();
    await erasure.assertRestores(["S"]);
    const [before] = (await repository.readRecord(snapshot.streams[0]?.record ?? assert.fail())).before;
    assert.equal((await repository.readRecord(before?.record ?? assert.fail())).live.count, 79);
  });

  it("RP-66: keeps a damaged segment where it is, and says so", widens, async () => {
    await using erasure = await ErasureStory.start("2.15");
    const { store } = erasure.repository;
    const erased = await erasure.fill("S", { text: secret });
    const { snapshot } = await erasure.backUp();
    const name = `packs/${snapshot.streams[0]?.packs[0]}`;
    const bytes = Buffer.from(await store.get(name));
    bytes.fill(0, 1_000, 1_010);
    await erasure.repository.deleting.delete(name);
    await store.put(name, bytes);
    await erasure.erase("S", erased);
    const { repack } = await erasure.backUp({ repack: true });
    assert.match(repack.left[0]?.text ?? "", /is damaged/);
  });

  it("RP-66: writes a busy bucket again once a week, and its quiet neighbour once", widens, async () => {
    await using erasure = await ErasureStory.start("2.15");
    await erasure.fill("KEYS", { messages: 1_000, config: { max_msgs_per_subject: 1 } });
    await erasure.fill("STILL", { messages: 2_000 });
    const mebibytes: number[] = [];
    for (let day = 0; day < 16; day++) {
      const { repack } = await erasure.backUp();
      if (repack.bytes > 512 * 1024) mebibytes.push(Math.round(repack.bytes / 2 ** 20));
      await publishAll(erasure.story.server.nc, [{ subject: `KEYS.${day}`, payload: "new" }]);
      erasure.wait(24);
    }
    assert.deepEqual(mebibytes, [3, 1]);
  });

  it("RP-66: never writes a large stream again for the deletions of a bucket", widens, async () => {
    await using erasure = await ErasureStory.start("2.15");
    await erasure.fill("KEYS", { config: { max_msgs_per_subject: 1 } });
    await erasure.fill("LARGE", { messages: 300, size: 16_384 });
    await erasure.backUp();
    await erasure.publish("KEYS", { messages: 2 });
    const { packs, bytes } = (await erasure.backUp({ repack: true })).repack;
    assert.ok(packs === 1 && bytes < 50_000, `${bytes} bytes`);
  });
});
