import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { damaged, entryOf, hourMs, hoursAgo, PlainCatalogue, start } from "../../../test/support/plain-catalogue.ts";
import { changeOf, rangeLogName, seenState, smallLogName } from "../../../test/support/repository-scene.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import { randomPart } from "../snapshots/shard.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { isOutrun, marginMs } from "./change.ts";
import { planExpiry } from "./expire-log.ts";
import { listLog, logName } from "./log-names.ts";

const lastBackup = (entry: StreamEntry) => new Map([[keyOf(entry), entry]]);

/** The log is kept for ten hours. The last backup of STALE is older than the whole log. */
async function plan(catalogue: PlainCatalogue) {
  const snapshots = await catalogue.snapshots();
  const facts = { before: start - 10 * hourMs, snapshots, last: lastBackup(entryOf("STALE", 99)) };
  const { expired, needed } = await planExpiry(catalogue, facts);
  const names = expired.map((objects) => objects.flatMap(({ name, covered }) => [...covered, name]));
  return { names, neededAges: catalogue.ages().filter((_, index) => needed.has(snapshots[index]?.id ?? "")) };
}

describe("log expiry", () => {
  it("stops at each writer's first needed object, so that the log has no hole", async () => {
    const catalogue = new PlainCatalogue();
    const first = catalogue.put(smallLogName(30, 1), []);
    catalogue.put(smallLogName(29, 2), [changeOf("STALE", 29)]);
    catalogue.put(smallLogName(28, 3), []);
    const ofOtherWriter = catalogue.put(smallLogName(27, 4, "0000000b"), []);
    assert.deepEqual((await plan(catalogue)).names, [[first], [ofOtherWriter]]);
  });

  it("goes by object numbers if the clock was set back", async () => {
    const catalogue = new PlainCatalogue();
    catalogue.put(smallLogName(9, 1), []);
    catalogue.put(smallLogName(30, 2), []);
    assert.deepEqual((await plan(catalogue)).names, []);
  });

  it("expires a merged object by its end, with only the objects that it covers", async () => {
    const catalogue = new PlainCatalogue();
    const small = catalogue.put(smallLogName(30, 1));
    const merged = catalogue.put(rangeLogName(small, 2, 11), [changeOf("STALE", 30)]);
    catalogue.put(rangeLogName(catalogue.put(smallLogName(11, 3)), 4, 10), []);
    assert.deepEqual((await plan(catalogue)).names, [[small, merged]]);
  });

  it("expires a damaged object only if it is old, and does not mistake a store error for damage", async () => {
    for (const code of ["STORE_FAILED", "STORE_DENIED", "WRONG_KEY", "OBJECT_ARCHIVED"] as const) {
      const catalogue = new PlainCatalogue();
      const old = catalogue.put(smallLogName(30, 1), damaged);
      catalogue.put(smallLogName(9, 2), damaged);
      assert.deepEqual((await plan(catalogue)).names, [[old]]);
      catalogue.fail("read", "logs/", code);
      await assert.rejects(plan(catalogue), { code });
    }
  });

  it("keeps the snapshots from the last one before each kept object to the first one after it", async () => {
    const catalogue = new PlainCatalogue();
    for (const age of [31, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1]) catalogue.addSnapshot(age);
    catalogue.put(smallLogName(30, 1), []);
    catalogue.put(rangeLogName(smallLogName(8.5, 2), 3, 7), []);
    // Within twice the clock margin, the snapshot at 3 may be the later one.
    catalogue.put(logName(start - 3 * hourMs + 2 * marginMs - 1, "0000000a", 4), []);
    assert.deepEqual((await plan(catalogue)).neededAges, [9, 8, 7, 4, 3, 2]);
  });

  it("keeps a snapshot without shards until all shards have replaced it, and none of an unrelated shard", async () => {
    for (const [afterMs, expected] of [
      [2 * marginMs - 1, [9, 8]],
      [2 * marginMs, [8]],
    ] as const) {
      const catalogue = new PlainCatalogue();
      catalogue.addSnapshot(10);
      catalogue.addSnapshot(9);
      const { shard } = catalogue.addSnapshot(8, { shard: { index: 0, count: 2 } });
      catalogue.addSnapshot(7, { shard: { index: 1, count: 2 } });
      catalogue.put(logName(start - 7 * hourMs + afterMs, randomPart(shard), 1), []);
      assert.deepEqual((await plan(catalogue)).neededAges, expected);
    }
  });
});

describe("a backup supersedes a log object", () => {
  const changes = [changeOf("RELEASED", 0), changeOf("A", 0, { seen: seenState(0, 5) })];
  const isSuperseded = (until: number, fields: Partial<StreamEntry>) =>
    isOutrun({ until }, changes, lastBackup(entryOf("A", 0, fields)));

  it("if it is later by the clock margin, for every stream in the object", () => {
    assert.equal(isSuperseded(start - 5_000, {}), true);
    assert.equal(isSuperseded(start - 4_999, { lastSequence: 9 }), false);
  });

  it("if its stream is deleted and it has all followed messages", () => {
    assert.equal(isSuperseded(start, { vanishedAt: hoursAgo(0), lastSequence: 5 }), true);
    assert.equal(isSuperseded(start, { vanishedAt: hoursAgo(0), lastSequence: 4 }), false);
  });
});

describe("a log object is covered, and may be deleted", () => {
  async function coverage(names: readonly string[]) {
    const catalogue = new PlainCatalogue();
    for (const name of names) catalogue.put(name);
    const { covered } = await listLog(catalogue.store);
    return Object.fromEntries(covered.map(({ object, by }) => [object.name, by.name]));
  }
  const second = smallLogName(9, 2);
  const third = smallLogName(9, 3);

  it("only by a merged object of its own writer that has its number", async () => {
    const merged = rangeLogName(second, 3, 8);
    const others = [smallLogName(9, 1), smallLogName(9, 4), smallLogName(9, 3, "0000000b")];
    assert.deepEqual(await coverage([...others, second, third, merged]), { [second]: merged, [third]: merged });
  });

  it("only by the newest generation of the same range, with names breaking a tie", async () => {
    const older = rangeLogName(second, 2, 9, "0009ffffffff");
    const loser = rangeLogName(second, 2, 9, "000a00000001");
    const winner = rangeLogName(second, 2, 9, "000a00000002");
    const concurrentMerges = [rangeLogName(third, 4, 8), rangeLogName(third, 4, 8, "00000001")];
    assert.deepEqual(await coverage([second, older, loser, winner, ...concurrentMerges]), {
      [second]: winner,
      [older]: winner,
      [loser]: winner,
    });
  });
});
