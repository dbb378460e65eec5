import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { dayMs, hourMs } from "../../time/duration.ts";
import type { ForgetPolicy } from "../retention/policy.ts";
import { selectSnapshots } from "../retention/select-snapshots.ts";
import type { SnapshotName } from "../snapshots/catalogue.ts";
import { isInShard, parseShard, randomPart, shardOf, shardOfId, shardText } from "../snapshots/shard.ts";
import { overlaps } from "../snapshots/shard-cover.ts";
import { type Snapshot, snapshotId } from "../snapshots/snapshot.ts";
import { lateShards } from "./late-shards.ts";

const start = Date.parse("2026-03-02T02:00:00Z");
type Run = SnapshotName & { readonly started: string };

/** A snapshot of a shard such as "1/4", or of "all". */
function run(text: string, at: number, tookMs = 1): Run {
  const shard = parseShard(text);
  const time = new Date(start + at);
  const id = snapshotId(time, randomPart(shard));
  return { id, name: `snapshots/${id}`, time, shard, started: new Date(start + at - tookMs).toISOString() };
}

/** Shards that run at the same time, and end in the given order. */
const night = (day: number, count: number, order = [...Array(count).keys()]): Run[] =>
  order.map((index, place) => run(`${index}/${count}`, day * dayMs + (place + 1) * 60_000, (place + 1) * 60_000));

const streams = Array.from({ length: 4_000 }, (_, index) => ({ account: "APP", stream: `S${index}` }));

describe("shards", () => {
  it("are written i/n, from 0", () => {
    assert.deepEqual(parseShard("3/4"), { index: 3, count: 4 });
    for (const text of ["4/4", "0/0", "-1/4", "1", "1/1000", "1.0/4", "a/b", ""])
      assert.equal(parseShard(text), undefined);
  });

  it("SH-1: share the streams evenly, by a function that never changes", () => {
    assert.deepEqual(
      streams.slice(0, 6).map((one) => shardOf(one, 999)),
      [505, 69, 65, 748, 327, 180],
    );
    const sizes = [...Map.groupBy(streams, (one) => shardOf(one, 16)).values()].map(({ length }) => length);
    assert.ok(sizes.length === 16 && sizes.every((size) => size > 200 && size < 300), sizes.join());
  });

  it("overlap exactly where they can have a stream in common", () => {
    const shards = [1, 2, 3, 4, 6].flatMap((count) => Array.from({ length: count }, (_, index) => ({ index, count })));
    for (const one of shards) {
      const own = streams.slice(0, 400).filter((stream) => isInShard(stream, one));
      for (const other of shards)
        assert.equal(
          overlaps(one, other),
          own.some((stream) => isInShard(stream, other)),
        );
    }
  });

  it("are told by names, and no earlier name looks like one", () => {
    assert.deepEqual(shardOfId(run("12/100", 0).id), { index: 12, count: 100 });
    for (const name of ["20260302T020000.000Z-00001002", "00001002", "snapshots/pending-0000000000001002"])
      assert.equal(shardOfId(name), undefined);
  });
});

describe("retention with shards", () => {
  function kept(names: readonly Run[], policy: ForgetPolicy): string {
    const selected = selectSnapshots(names, policy, new Date(start + 99 * dayMs));
    return names
      .filter((name) => selected.has(name))
      .map(({ shard, time }) => `${Math.floor((+time - start) / dayMs)}:${shard ? shardText(shard) : "all"}`)
      .join(" ");
  }

  it("SH-4: counts each shard's snapshots apart", () => {
    const busy = [1, 2, 3].map((hour) => run("0/2", 2 * dayMs + hour * hourMs));
    const names = [...night(0, 2), ...night(1, 2), ...night(2, 2), ...busy];
    assert.equal(kept(names, { last: 2 }), "1:1/2 2:1/2 2:0/2 2:0/2");
    assert.equal(kept(names, { daily: 2 }), "1:0/2 1:1/2 2:1/2 2:0/2");
  });

  it("SH-4: lets the snapshots of an earlier number age, unless a later shard does not run", () => {
    const before = [run("all", 0), ...night(1, 2)];
    assert.equal(kept([...before, ...night(2, 3)], { daily: 2 }), "1:0/2 1:1/2 2:0/3 2:1/3 2:2/3");
    assert.equal(kept([...before, run("all", 2 * dayMs)], { daily: 1 }), "2:all");
    assert.equal(kept([...before, ...night(2, 4, [0, 1, 2])], { daily: 1 }), "1:1/2 2:0/4 2:1/4 2:2/4");
  });
});

describe("shards that did not run", () => {
  async function late(names: readonly Run[], afterMs = 0, whole: Partial<Snapshot> = { blocked: [] }): Promise<string> {
    const catalogue = {
      snapshots: async () => names,
      readSnapshot: async (name: SnapshotName) => ({ ...name, ...whole }) as unknown as Snapshot,
    };
    const found = await lateShards(catalogue, new Date(Number(names.at(-1)?.time) + afterMs));
    return found
      .map((one) => `${one.shard.index}${one.isOverdue ? " overdue" : ""}${one.lacksBackup ? " lacks" : ""}`)
      .join();
  }
  const inTurn = (...order: number[]): Run[] => order.map((index, place) => run(`${index}/4`, place * 1_000, 600));

  it("SH-7: are those that never ran, or missed the last round", async () => {
    assert.equal(await late(night(0, 4, [0, 1, 3])), "2 overdue lacks");
    assert.equal(await late([run("all", 0), ...night(1, 4, [0, 1, 3])]), "2 overdue");
    assert.equal(await late([...night(0, 4, [3, 2, 1, 0]), ...night(1, 4, [1, 2, 3])]), "0");
    assert.equal(await late([...night(0, 4), ...night(1, 4, [1])], 13 * hourMs), "0 overdue,2 overdue,3 overdue");
    assert.equal(await late(inTurn(0, 1, 2, 3, 0, 1, 2)), "3");
    assert.equal(await late(inTurn(0, 1, 2, 3, 0, 2, 3)), "1 overdue");
  });

  it("SH-7: are not those beside a slow or a repeated shard, or from before a backup without shards", async () => {
    const two = [...night(0, 4), ...night(1, 4, [0, 1, 2])];
    assert.equal(await late([...two, run("3/4", dayMs + 20 * hourMs, 20 * hourMs)]), "");
    assert.equal(await late([...two, run("3/4", dayMs + hourMs), run("3/4", dayMs + 2 * hourMs)]), "");
    assert.equal(await late(inTurn(0, 1, 2, 3, 0, 1, 2, 3)), "");
    assert.equal(await late([...two, run("all", dayMs + hourMs)]), "");
    assert.equal(await late([...two, run("all", dayMs + hourMs)], 0, { beforeReplacing: true }), "3");
  });
});
