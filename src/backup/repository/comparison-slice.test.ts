import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import type { Compared, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { comparedInFull, dueSlice, defaultCompareWithinMs as week } from "./comparison-slice.ts";

const mebibyte = 1024 * 1024;
const timeOf = (ms: number): string => new Date(Date.UTC(2026, 0, 1) + ms).toISOString();
const recordOf = (count: number): StreamRecord => {
  const segments = Array.from({ length: count }, (_, at) => ({ first: at + 1, last: at + 1, bytes: mebibyte }));
  return { segments, through: count } as unknown as StreamRecord;
};
const entryOf = (stream: string, ms: number, compared?: Compared): StreamEntry =>
  ({ account: "APP", stream, takenAt: timeOf(ms), compared }) as StreamEntry;

describe("the slice that a backup compares with the server", () => {
  it("RP-49: covers every segment within a week, and none much more often", async () => {
    const everyMs = fc.constantFrom(1, 6, 24, 48).map((hours) => hours * 3_600_000);
    const property = fc.property(fc.integer({ min: 1, max: 300 }), everyMs, fc.string(), (count, every, name) => {
      const record = recordOf(count);
      const last = new Array<number>(count).fill(0);
      let compared = comparedInFull(timeOf(0));
      let read = 0;
      for (let ms = every; ms <= 4 * week; ms += every) {
        const slice = dueSlice(record, entryOf(name, ms - every, compared), { now: timeOf(ms), withinMs: week });
        assert.ok(ms - Math.min(...last) <= week && ms - Date.parse(compared.at ?? "") + Date.parse(timeOf(0)) <= week);
        const first = Math.max(1, slice.first);
        assert.ok(slice.last - first + 1 <= 1 + (2.3 * count * every) / week + 1);
        last.fill(ms, first - 1, slice.last);
        read += Math.max(0, slice.last - first + 1);
        compared = slice.compared;
      }
      assert.ok(read <= 14 * count, `${read} of ${count}`);
    });
    await fc.assert(property, { seed: 23, numRuns: 60 });
  });

  it("RP-49: begins with the whole of a segment that a merge has joined with compared ones", () => {
    const record = { segments: [{ first: 1, last: 9, bytes: mebibyte }], through: 9 } as unknown as StreamRecord;
    const entry = entryOf("S", 0, { ...comparedInFull(timeOf(0)), next: 5 });
    const { first, last } = dueSlice(record, entry, { now: timeOf(week), withinMs: week });
    assert.deepEqual([first, last], [1, 9]);
  });

  it("is large for a stream that was never compared, and goes on after a clock was ahead", () => {
    const times = { now: timeOf(60_000), withinMs: week };
    const never = dueSlice(recordOf(1000), entryOf("S", 0), times);
    assert.deepEqual([never.last, never.compared.at], [256, null]);
    const ahead = dueSlice(recordOf(1000), entryOf("S", 0, comparedInFull(timeOf(52 * week))), times);
    assert.equal(ahead.compared.since, times.now);
  });
});
