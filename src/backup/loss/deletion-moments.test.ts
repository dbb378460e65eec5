import assert from "node:assert/strict";
import { it } from "node:test";
import { momentsBefore } from "./deletion-moments.ts";

const accident = Date.UTC(2026, 0, 1);
const run = (first: number, count: number, everyMs: number): number[] =>
  Array.from({ length: count }, (_, at) => first + at * everyMs);

const ordinary: Readonly<Record<string, readonly number[]>> = {
  "no others": [],
  "a smaller burst": run(accident - 60_000, 20, 1),
  "a burst just before it": run(accident - 900, 20, 1),
  "steady ones, which go on": run(accident - 299_500, 400, 1_000),
};

for (const [others, times] of Object.entries(ordinary)) {
  it(`one moment is just before an accident, among ${others}`, () => {
    const moments = momentsBefore([...times, ...run(accident, 50, 40)]);
    assert.ok(moments.includes(new Date(accident - 1).toISOString()), String(moments));
  });
}
