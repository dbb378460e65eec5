import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findSnapshot } from "./find-snapshot.ts";

const times = { a: "03:10:00.250", b: "04:00:00.100", c: "04:00:00.900" };
const names = Object.entries(times).map(([id, time]) => ({ id, name: id, time: new Date(`2026-12-18T${time}Z`) }));
const idAt = async (time: string, exactTime = false): Promise<string> =>
  (await findSnapshot({ snapshots: async () => names }, `2026-12-18T${time}Z`, { exactTime })).id;
const notFound = { code: "SNAPSHOT_NOT_FOUND" };

describe("a time in place of a snapshot", () => {
  it("means the last snapshot up to then", async () => {
    assert.equal(await idAt("03:10:00"), "a");
    assert.equal(await idAt("03:59:59"), "a");
    assert.equal(await idAt("04:00:00.500"), "b");
    assert.equal(await idAt("23:00:00"), "c");
    await assert.rejects(idAt("03:09:59"), notFound);
  });

  it("must be the time of exactly one snapshot where that is asked for", async () => {
    assert.equal(await idAt("03:10:00", true), "a");
    assert.equal(await idAt("04:00:00.100", true), "b");
    await assert.rejects(idAt("03:30:00", true), { ...notFound, hint: /The latest snapshot up to that time is a\./ });
    await assert.rejects(idAt("04:00:00", true), notFound);
  });
});
