import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findSnapshot } from "./find-snapshot.ts";
import { type Snapshot, timeOf } from "./snapshot.ts";
import { isIdPart, matchesId } from "./times.ts";

const times = { a: "03:10:00.250", b: "04:00:00.100", c: "04:00:00.900" };
const names = Object.entries(times).map(([id, time]) => ({ id, name: id, time: new Date(`2026-12-18T${time}Z`) }));
const idAt = async (time: string): Promise<string> =>
  (await findSnapshot({ snapshots: async () => names }, `2026-12-18T${time}Z`)).id;
const notFound = { code: "SNAPSHOT_NOT_FOUND" };

describe("a time in place of a snapshot", () => {
  it("means the last snapshot up to then", async () => {
    assert.equal(await idAt("03:10:00"), "a");
    assert.equal(await idAt("03:59:59"), "a");
    assert.equal(await idAt("04:00:00.500"), "b");
    assert.equal(await idAt("23:00:00"), "c");
    await assert.rejects(idAt("03:09:59"), notFound);
  });
});

describe("an abbreviated ID", () => {
  const ids = ["20261218T031000.250Z-365d1d7d", "20261219T040000.100Z-feed2026", "20261219T050000.100Z-0d00001d"];
  const snapshots = async () => ids.map((id) => ({ id, name: id, time: timeOf(id) as Date }));
  const find = async (wanted: string): Promise<string> => (await findSnapshot({ snapshots }, wanted)).id;

  it("begins where the time or the random part begins", async () => {
    for (const part of ["20261218", "20261218T0310", "20261218T031000.250Z-3", "365d1", ids[0] as string])
      assert.equal(await find(part), ids[0], part);
    assert.equal(await find("feed"), ids[1]);
    await assert.rejects(find("20261219"), { ...notFound, message: /2 snapshots match/ });
  });

  it("is not taken from the middle, and has at least four characters", async () => {
    for (const part of ["1218", "T0310", "031000", "250Z", "eed2026", "fee", "365", "f", "0", "-feed", "", "7D"])
      await assert.rejects(find(part), notFound, part);
  });

  it("is never a duration", () => {
    for (const text of ["1d", "7d", "365d", "365d1d", "365d1d7d", "0d00001d", "1234567d"]) {
      assert.equal(isIdPart(text), false, text);
      assert.deepEqual(
        ids.filter((id) => matchesId(id, text)),
        [],
      );
    }
  });

  it("is refused if a stream or bucket has that name", async () => {
    for (const stream of ["feed", "KV_feed"]) {
      const readSnapshot = async () => ({ streams: [{ stream }] }) as unknown as Snapshot;
      await assert.rejects(findSnapshot({ snapshots, readSnapshot }, "feed"), { code: "USAGE", message: /both/ });
      assert.equal((await findSnapshot({ snapshots, readSnapshot }, "feed2")).id, ids[1]);
    }
  });
});
