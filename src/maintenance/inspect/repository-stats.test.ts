import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ErasureStory } from "../../../test/support/erasure-story.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { openShop, orders, user } from "../../../test/support/shop.ts";
import { forgetSnapshots } from "../../repository/retention/forget.ts";
import { pruneRepository } from "../../repository/retention/prune.ts";
import { packsOf } from "../../repository/snapshots/snapshot.ts";
import { releaseStream } from "../release/release-stream.ts";
import { repositoryStats } from "./repository-stats.ts";

describe("repository statistics", () => {
  it("count a message once however many snapshots have it, and say what a prune would free", async () => {
    await using story = await openShop("2.15");
    const { nc } = story.server;
    await publishAll(nc, [...orders(1, 20), user("alice", "green")]);
    const added: number[] = [(await story.backUp()).snapshot.addedBytes];
    const once = await repositoryStats(story.repository);
    for (let run = 0; run < 3; run++) added.push((await story.backUp()).snapshot.addedBytes);
    const again = await repositoryStats(story.repository);
    // One backup shows no growth rate, and four equal ones show a rate of 0.
    const unchanged = once.streams.map((stream) => ({ ...stream, dailyGrowthBytes: 0 }));
    assert.deepEqual([again.snapshots.length, again.bytes, again.streams], [4, once.bytes, unchanged]);
    assert.equal(again.fullBytes, 4 * once.fullBytes);
    assert.equal(
      again.added.day,
      added.reduce((sum, bytes) => sum + bytes),
    );
    assert.equal(again.spareBytes, 0);
    const [largest] = again.streams;
    assert.deepEqual([largest?.stream, largest?.messages], ["$G/OBJ_files", 3]);
    assert.ok((largest?.bytes ?? 0) > 300_000 && again.storedBytes > (largest?.storedBytes ?? 0));

    // The last run stores again what the one before it has alone.
    await publishAll(nc, orders(21, 20));
    await story.backUp();
    const stored = await story.repository.packs();
    await publishAll(nc, orders(41, 20));
    await story.backUp();
    await forgetSnapshots(story.repository, { last: 1 });
    const [name = assert.fail()] = await story.repository.snapshots();
    const needed = packsOf(await story.repository.readSnapshot(name));
    const spare = stored.filter(({ id }) => !needed.has(id)).reduce((sum, { bytes }) => sum + bytes, 0);
    assert.ok(spare > 0);
    assert.equal((await repositoryStats(story.repository)).spareBytes, spare);
  });

  it("leave out expired backups, and report their bytes until a prune has trimmed them", async () => {
    await using erasure = await ErasureStory.start("2.15");
    const { repository, story } = erasure;
    for (const name of ["KEPT", "GONE"]) await erasure.fill(name, { messages: 100 });
    await erasure.backUp();
    await story.server.session.api.deleteStream("GONE");
    await story.backUp(repository, { expectDeletions: ["GONE"] });
    const summary = async (): Promise<readonly unknown[]> => {
      const { streams, deleted } = await repositoryStats(repository);
      return [streams.length, deleted.restorable, deleted.unlistedBytes > 0];
    };
    assert.deepEqual(await summary(), [2, 100, false]);
    await forgetSnapshots(repository, { last: 1, streams: ["GONE"] });
    assert.deepEqual(await summary(), [1, 0, true]);
    for (let step = 0; step < 2; step++) await pruneRepository(repository, { graceMs: 0 });
    assert.deepEqual(await summary(), [1, 0, false]);
  });

  it("count the deleted messages that are still stored, until none is", async () => {
    await using erasure = await ErasureStory.start("2.15");
    const { repository, story } = erasure;
    const deleted = async (): Promise<readonly unknown[]> => {
      const { restorable, leftOver, unlistedBytes, keptStreams } = (await repositoryStats(repository)).deleted;
      return [restorable, leftOver, unlistedBytes > 0, keptStreams];
    };
    await erasure.fill("S", { messages: 100 });
    await erasure.fill("ANEW", { messages: 5 });
    await erasure.backUp();
    assert.deepEqual(await deleted(), [0, 0, false, []]);
    for (const sequence of [10, 20, 30]) await erasure.erase("S", sequence);
    await story.server.session.api.deleteStream("ANEW");
    await erasure.fill("ANEW", { messages: 7 });
    await erasure.backUp();
    assert.deepEqual(await deleted(), [8, 0, false, ["$G/ANEW"]]);
    await releaseStream(repository, "ANEW", { tool: "test" });
    assert.deepEqual(await deleted(), [8, 0, false, []]);
    await erasure.forgetOlder();
    assert.deepEqual(await deleted(), [0, 3, true, []]);
    await erasure.backUp({ repack: true });
    await erasure.forgetOlder();
    assert.deepEqual(await deleted(), [0, 0, false, []]);
  });
});
