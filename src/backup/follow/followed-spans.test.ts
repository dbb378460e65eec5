import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { hourMs, PlainCatalogue, start } from "../../../test/support/plain-catalogue.ts";
import { DayReader, readDays } from "../../repository/daily/day-reader.ts";
import { FollowedSpans } from "./followed-spans.ts";

it("a follower records when a stream was current, with a break for each lag and a new span for each day", async () => {
  const catalogue = new PlainCatalogue();
  const midnight = start + 12 * hourMs;
  const confirmed = (second: number) => [
    { key: "A/B/ORDERS", at: new Date(midnight + second * 1_000).toISOString(), through: 0, changedAt: "" },
  ];
  const spans = new FollowedSpans(catalogue, () => 10_000);
  for (let second = -60; second <= 60; second++) {
    // The stream is stuck between the seconds 20 and 39.
    spans.observe(confirmed(second > 20 && second < 40 ? 20 : second), midnight + second * 1_000 + 500);
    await turn();
  }
  await spans.end(confirmed(61), midnight + 61_500);
  const reader = await DayReader.open(catalogue, []);
  const days = (await readDays(reader, reader.days)).map(({ record }) =>
    record.followed.map(({ account, from, until, maxLagMs, isClosed }) => [
      account,
      (from - midnight) / 1_000,
      (until - midnight) / 1_000,
      maxLagMs,
      isClosed,
    ]),
  );
  assert.deepEqual(days, [
    [["A/B", -60, -1, 1_500, undefined]],
    [
      ["A/B", -1, 20, 1_500, true],
      ["A/B", 40, 61, 1_500, true],
    ],
  ]);
});
