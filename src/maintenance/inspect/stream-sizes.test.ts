import assert from "node:assert/strict";
import { it } from "node:test";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { dayMs } from "../../time/duration.ts";
import { StreamSizeCounter } from "./stream-sizes.ts";

const segmentOfDay = (day: number): Segment =>
  ({ pack: `messages-${day}`, offset: 0, length: day === 0 ? 50_000 : 990, bytes: 2_000 }) as Segment;

function sizeWithBackupsOn(days: readonly number[], lastDay: number) {
  const counter = new StreamSizeCounter(lastDay * dayMs);
  for (const day of days) {
    const takenAt = new Date(day * dayMs).toISOString();
    const segments = Array.from({ length: day + 1 }, (_, index) => segmentOfDay(index));
    counter.addBackup(takenAt);
    counter.addRecord({ pack: `records-${day}`, offset: 0, length: 10 }, { takenAt, segments });
  }
  counter.addChange({ segments: [segmentOfDay(1)] });
  return counter.count();
}

it("counts each piece once, and neither the first backup nor a gap between backups as growth", () => {
  assert.deepEqual(sizeWithBackupsOn([0, 1, 2], 2), {
    bytes: 6_000,
    storedBytes: 51_980,
    logBytes: 990,
    totalBytes: 53_000,
    dailyGrowthBytes: 1_000,
  });
  assert.equal(sizeWithBackupsOn([0, 10, 20], 20).dailyGrowthBytes, 991);
  assert.equal(sizeWithBackupsOn([0], 0).dailyGrowthBytes, undefined);
  assert.equal(sizeWithBackupsOn([0, 1], 20).dailyGrowthBytes, 0);
});
