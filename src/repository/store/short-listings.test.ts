import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { pagedStore } from "../../../test/support/paged-store.ts";
import { Repository } from "../repository.ts";
import { latestEntries, newestRuns } from "../snapshots/latest-entries.ts";
import { snapshotId } from "../snapshots/snapshot.ts";

const hourMs = 3_600_000;

/** Writes a snapshot in which the stream has got as far as `lastSequence`. */
async function write(repository: Repository, ms: number, lastSequence: number): Promise<string> {
  const id = snapshotId(new Date(ms));
  const time = new Date(ms).toISOString();
  const record = { pack: "0".repeat(32), offset: 0, length: 1 };
  const entry = { account: "A", stream: "S", record, packs: [], messages: 1, lastSequence };
  const content = { tool: "", server: "", unexpected: [], addedBytes: 0, started: time, finished: time };
  await repository.writeSnapshot({ id, ...content, streams: [{ ...entry, takenAt: time, vanishedAt: null }] });
  return id;
}

describe("a short listing of snapshots", () => {
  it("RP-93: ends like the full one, also after corrections and with damaged snapshots", async () => {
    const store = pagedStore(new MemoryStore(), { objects: [], pageNames: 36, onRequest: () => {} });
    const repository = await Repository.init(store, undefined);
    const now = Date.now();
    const assertEnd = async (isShort: boolean, lastSequence: number): Promise<void> => {
      const newest = await repository.snapshots({ newest: true });
      const all = await repository.snapshots();
      assert.deepEqual(newest, all.slice(-Math.max(newestRuns, newest.length)));
      assert.equal(newest.length < all.length, isShort);
      assert.equal((await latestEntries(repository)).get("A/S")?.lastSequence, lastSequence);
    };
    const move = async (id: string, ms: number): Promise<void> => {
      const name = (await repository.snapshots()).find((one) => one.id === id) ?? assert.fail(id);
      await repository.timeline.correct([{ name, time: new Date(ms) }]);
    };
    const ids: string[] = [];
    for (let run = 1; run <= 60; run++) ids.push(await write(repository, now - (100 - run) * hourMs, run));
    await assertEnd(true, 60);
    assert.equal((await latestEntries(repository, new Date(now - 70 * hourMs))).get("A/S")?.lastSequence, 30);

    const ahead = await write(repository, now + 1_000 * hourMs, 20);
    await assertEnd(false, 60);
    await move(ahead, now - 80 * hourMs);
    await assertEnd(true, 60);
    await move(ids[17] as string, now - 39 * hourMs);
    await assertEnd(false, 18);

    for (let run = 1; run <= 20; run++) {
      await store.put(`snapshots/${snapshotId(new Date(now - run * hourMs))}`, Buffer.from("damaged"));
    }
    await assertEnd(true, 18);
  });
});
