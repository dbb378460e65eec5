import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { assertBounded, lockedBuckets, playDays } from "../../../test/support/locked-days.ts";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { refusingStore } from "../../../test/support/refusing-store.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { Repository } from "../repository.ts";
import { Run } from "../runs/run.ts";
import { timeOf } from "../snapshots/snapshot.ts";
import { changedStore } from "../store/guarded-store.ts";
import { forgetSnapshots } from "./forget.ts";
import { heldSnapshots, holdSnapshot, releaseSnapshot } from "./holds.ts";
import { pruneRepository } from "./prune.ts";

async function backUp(repository: Repository): Promise<string> {
  await using run = await Run.begin(repository);
  const record = await run.records.add(Buffer.from("record"));
  const state = { messages: 0, lastSequence: 0, takenAt: run.started.toISOString(), vanishedAt: null };
  const streams = [{ account: "A", stream: "S", record, packs: [], ...state }];
  return (await run.commit({ tool: "", server: "", unexpected: [], streams })).id;
}

describe("a store that refuses deletions", () => {
  it("RP-25: makes no backup dearer than the one before, and a later prune removes the notes", async () => {
    let isLocked = true;
    let requests = 0;
    const store = watchedStore(
      refusingStore(new MemoryStore(), () => isLocked),
      ({ name }, work) => {
        if (name.startsWith("snapshots/p")) requests++;
        return work();
      },
    );
    const repository = await Repository.init(store, undefined);
    const costs: number[] = [];
    for (let run = 0; run < 5; run++, requests = 0) costs.push(await backUp(repository).then(() => requests));
    assert.equal(costs[4], costs[2]);
    isLocked = false;
    await pruneRepository(repository, { graceMs: 0 });
    assert.deepEqual(await store.list("snapshots/pending-"), []);
  });

  it("keeps the log without a hole, and the snapshots that it builds on", async () => {
    const objects = new MemoryStore();
    let kept = "";
    const repository = await Repository.init(
      refusingStore(objects, (name) => name === kept),
      undefined,
    );
    const first = await backUp(repository);
    const [time] = first.split("-");
    const log = [1, 2, 3].map((at) => `logs/${time}-00000000-000000000${at}-000000000${at}-${first}`);
    for (const name of log) await objects.put(name, Buffer.from("merged"));
    await eventually(() => assert.ok(Date.now() > Number(timeOf(first))));
    await backUp(repository);
    const forget = async (): Promise<readonly unknown[]> => {
      const [decision] = await forgetSnapshots(repository, { last: 1, momentsMs: 0 });
      return [decision?.reasons, (await objects.list("logs/")).map(({ name }) => name)];
    };
    kept = log[1] ?? "";
    assert.deepEqual(await forget(), [["locked by the store"], log.slice(1)]);
    kept = "";
    assert.deepEqual(await forget(), [[], []]);
    assert.deepEqual(await objects.list("snapshots/unwanted-"), []);
  });

  it("RP-26: gets no new lock for what was forgotten, unless it is wanted again", async () => {
    let locked: readonly string[] = [];
    const objects = new MemoryStore();
    const store = changedStore(refusingStore(objects), {
      async renewLocks(isNeeded) {
        locked = (await objects.list("")).filter(isNeeded).map(({ name }) => name);
        return { renewed: locked.length };
      },
    });
    const repository = await Repository.init(store, undefined);
    const ids = [await backUp(repository), await backUp(repository), await backUp(repository)];
    const lockedAfterPrune = async (): Promise<readonly boolean[]> => {
      assert.equal((await pruneRepository(repository, { graceMs: 0 })).kept.packs, 3);
      const snapshots = ids.map((id) => locked.includes(`snapshots/${id}`));
      assert.equal(locked.filter((name) => name.startsWith("packs/")).length, snapshots.filter(Boolean).length);
      return snapshots;
    };
    await forgetSnapshots(repository, { last: 1 });
    assert.deepEqual(await lockedAfterPrune(), [false, false, true]);
    await forgetSnapshots(repository, { last: 2 });
    assert.deepEqual(await lockedAfterPrune(), [false, true, true]);
    await forgetSnapshots(repository, { only: ids.slice(1, 2) });
    const held = await holdSnapshot(repository, ids[0] ?? "");
    await forgetSnapshots(repository, { last: 2 });
    assert.deepEqual(await lockedAfterPrune(), [true, false, true]);

    await assert.rejects(releaseSnapshot(repository, held), {
      code: "DELETION_REFUSED",
      message: /failed to release the hold/,
    });
    assert.ok((await heldSnapshots(repository)).has(held));
    assert.ok(!locked.some((name) => /hold-|pending-|unwanted-/.test(name)));
  });
});

it("RP-27: requests and size stay bounded in Azure with version-level immutability", async (context) => {
  await using bucket = await lockedBuckets["Azure with version-level immutability"](1);
  const days = await Array.fromAsync(playDays(context, bucket, { days: 7, last: 1 }));
  assertBounded(days.slice(3, 5), days.slice(5));
});
