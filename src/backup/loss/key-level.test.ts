import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { dayMs, hourMs } from "../../time/duration.ts";
import { type Counted, firstLevel, nextLevel } from "./key-level.ts";

/** Backs up a bucket with these numbers of keys. Returns each report as "backup: deleted since backup". */
function reports(
  levels: readonly number[],
  { everyMs = 300_000, byClients = true, isOpen = false } = {},
): readonly string[] {
  const timeOf = (at: number): string => new Date(at * everyMs).toISOString();
  const countAt = (at: number): Counted => {
    const keys = levels[at] ?? 0;
    const before = levels[at - 1] ?? 0;
    const deletions = byClients ? Math.max(0, before - keys) : 0;
    return { keys, deletions, markers: { all: 0, fresh: 0 }, error: 0, through: at, at: timeOf(at) };
  };
  const found: string[] = [];
  let level = firstLevel(countAt(0));
  for (let at = 1; at < levels.length; at++) {
    const backup = { record: { pack: "", offset: at - 1, length: 0 }, takenAt: timeOf(at - 1) };
    const next = nextLevel({ level, backup, isOpen }, countAt(at));
    level = next.level;
    if (!next.deletion) continue;
    const { deleted, backup: start, isReported } = next.deletion;
    found.push(`${at}: ${isReported ? "now " : ""}${deleted} since ${start.record.offset}`);
  }
  return found;
}

const times = (count: number, ...levels: readonly number[]): readonly number[] => Array(count).fill(levels).flat();

describe("KY-08: the number of a bucket's keys", () => {
  it("is a loss if a fifth goes at once, also in a bucket that was just filled", () => {
    assert.deepEqual(reports([1000, 1000, 790]), ["2: 210 since 1"]);
    assert.deepEqual(reports([0, 1000, 0]), ["2: 1000 since 1"]);
  });

  it("is one loss, from the backup before its beginning, if half of them go in steps", () => {
    assert.deepEqual(reports([1000, 1000, 900, 900, 750, 610, 490, 3, 0]), ["6: 510 since 1", "7: now 997 since 1"]);
  });

  it("is one also if a few keys come between the steps", () => {
    assert.deepEqual(reports([1000, 880, 881, 760, 761, 620, 621, 499]), ["7: 504 since 0"]);
    assert.deepEqual(reports([300, 250, 260, 210, 220, 170, 180, 130]), ["5: 150 since 0", "7: now 200 since 0"]);
  });

  it("does not count a deletion of days ago as the beginning", () => {
    assert.deepEqual(reports([1000, 990, ...times(30, 990), 0], { everyMs: hourMs }), ["32: 990 since 31"]);
  });

  it("is no loss after a burst, but then is one below the level before the burst", () => {
    assert.deepEqual(reports([...times(5, 100), 1000, 1000, 100, 100]), []);
    assert.equal(reports([...times(5, 100), 1000, 100, 0]).length, 1);
  });

  it("is no loss for a few locks, for keys that expire, or for a slow decline with pauses", () => {
    assert.deepEqual(reports(times(5, 9, 0)), []);
    assert.deepEqual(reports([1000, 1000, 0], { byClients: false }), []);
    assert.deepEqual(reports([1000, 850, 850, 700, 700, 600, 600, 490, 490, 400], { everyMs: dayMs }), []);
  });

  it("is a loss in a bucket that was tried out with a few keys before", () => {
    assert.deepEqual(reports([4, 3, 3, ...times(9, 503), 3]), ["12: 500 since 11"]);
  });

  it("is a second loss if a bucket is refilled and emptied again while the first is open", () => {
    assert.deepEqual(reports([100, 0, 100, 0], { isOpen: true }), ["1: 100 since 0", "3: 100 since 2"]);
    assert.deepEqual(reports([100, 0, 100, 0]), ["1: 100 since 0"]);
    assert.deepEqual(reports([100, 20, 70, 20], { isOpen: true }), ["1: 80 since 0"]);
  });

  it("reports a weekly clean-up once, and then only what goes below its level", () => {
    const weeks = times(8, 400, 500, 600, 700, 800, 1000, 300);
    assert.deepEqual(reports([...weeks, 400, 0], { everyMs: dayMs }), ["6: 700 since 5", "57: 400 since 56"]);
  });
});
