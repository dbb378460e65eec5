import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ComparedBackup, RestoreRecord } from "./restore-records.ts";
import { hasHistoryExpired, restoredTails, tailOf } from "./restored-tails.ts";

const hourMs = 3_600_000;
const tail = { firstSequence: 50, lastTime: "2026-12-18T00:00:00Z", expiresAt: "2026-12-18T02:00:00Z" };
const restore = (at: string, ...compared: ComparedBackup[]) =>
  ({ account: "APP", stream: "S", at, compared }) as unknown as RestoreRecord;

describe("TL-4: the history of a tail", () => {
  it("is told by the last restore that took a part of that backup", () => {
    const first = restore("1", { backups: ["A"], missing: 49, isPart: true, tail });
    const found = (...later: RestoreRecord[]) => tailOf(restoredTails([first, ...later]).get("APP/S"), "A")?.at;
    assert.equal(found(restore("2", { backups: ["A"], missing: 49 })), "1");
    assert.equal(found(restore("2", { backups: ["B"], missing: 9, isPart: true, tail })), "1");
    assert.equal(found(restore("2", { backups: ["A"], missing: 9, isPart: true, tail })), "2");
    assert.equal(found(restore("2", { backups: ["A"], missing: 70, isPart: true })), undefined);
  });

  it("belongs to one stream, and to each time of its backup", () => {
    const part = { missing: 49, isPart: true, tail } as const;
    const first = restore("1", { ...part, backups: ["A", "B"] });
    const elsewhere = { ...restore("2", { ...part, backups: ["A"] }), account: "OTHER" };
    const unCompared = { ...restore("3"), compared: undefined };
    const tails = restoredTails([first, elsewhere, unCompared]);
    assert.deepEqual(tails.get("APP/S"), [
      { ...tail, account: "APP", stream: "S", at: "1", backups: ["A", "B"], missing: 49 },
    ]);
    assert.deepEqual(
      ["B", "C"].map((time) => tailOf(tails.get("APP/S"), time)?.at),
      ["1", undefined],
    );
    assert.equal(tailOf(tails.get("APP/OTHER"), "A"), undefined);
    assert.deepEqual(
      restoredTails([first, restore("2", { ...part, backups: ["B"], tail: undefined })]).get("APP/S"),
      [],
    );
  });

  it("expires only when both the restored and the live max_age have passed", () => {
    const isOver = (maxAgeHours: number, hours: number, one: Parameters<typeof hasHistoryExpired>[0] = tail) =>
      hasHistoryExpired(one, maxAgeHours * hourMs * 1e6, Date.parse(tail.lastTime) + hours * hourMs);
    assert.deepEqual([isOver(2, 1.9), isOver(2, 2.1), isOver(1, 1.9), isOver(3, 2.1)], [false, true, false, false]);
    assert.deepEqual([isOver(2, 2), isOver(3, 3), isOver(3, 3.1)], [false, false, true]);
    assert.equal(isOver(Number.POSITIVE_INFINITY, 99), false);
    assert.equal(isOver(1, 99, { ...tail, expiresAt: undefined }), false);
  });
});
