import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isDue, longestGap, nextDue, type Schedule } from "./schedule.ts";

const minute = 60_000;
const at = (time: string): Date => new Date(`2026-${time}Z`);

/** Looks every second, and does what is due; returns when, in seconds. `down`: the agent does not run. */
function play(
  schedule: Schedule,
  seconds: number,
  { name = "APP", down = (_: number): boolean => false } = {},
): number[] {
  const begin = at("01-01T00:00:00").getTime();
  const done: number[] = [];
  for (let second = 0; second < seconds; second++) {
    const last = done.length === 0 ? undefined : new Date(begin + (done.at(-1) as number) * 1000);
    if (!down(second) && isDue(schedule, { last, name }, new Date(begin + second * 1000))) done.push(second);
  }
  return done;
}

describe("schedules", () => {
  it("have work done at once the first time, and then at even distances", () => {
    const done = play({ everyMs: 5 * minute }, 3_600);
    assert.equal(done[0], 0);
    const gaps = done.slice(2).map((second, index) => second - (done[index + 1] as number));
    assert.deepEqual(new Set(gaps), new Set([300]));
    assert.ok((done[1] as number) >= 150 && (done[1] as number) <= 450, `${done[1]}`);
  });

  it("have late work done once, and not again at once", () => {
    const down = (second: number): boolean => second > 1_000 && second < 2_900;
    const done = play({ everyMs: 5 * minute }, 3_600, { down });
    const after = done.filter((second) => second > 1_000);
    assert.equal(after[0], 2_900);
    assert.ok((after[1] as number) - 2_900 >= 150, `${after}`);
    const hourly = { cron: "0 * * * *", timeZone: "UTC" };
    const late = play(hourly, 6 * 3_600, { down: (second) => second > 4_000 && second < 15_000 });
    assert.deepEqual(late, [0, 3_600 + 1, 15_000, 18_000 + 1]);
  });

  it("spread the work of hundreds", () => {
    const names = Array.from({ length: 300 }, (_, index) => `account ${index}`);
    const begin = at("01-01T00:00:00");
    const perMinute = Array.from({ length: 5 }, (_, index) => {
      const now = new Date(begin.getTime() + (index + 1) * minute);
      const before = new Date(now.getTime() - minute);
      const last = new Date(before.getTime() - 4 * minute);
      const everyMs = 5 * minute;
      return names.filter(
        (name) => isDue({ everyMs }, { last, name }, now) && !isDue({ everyMs }, { last, name }, before),
      ).length;
    });
    for (const due of perMinute) assert.ok(due > 30 && due < 90, `${perMinute}`);
  });

  it("know time zones, also when the clocks change", () => {
    const night = { cron: "0 3 * * *", timeZone: "Europe/Berlin" };
    const last = at("03-28T02:00:05");
    assert.equal(isDue(night, { last, name: "" }, at("03-29T00:59:59")), false);
    assert.equal(isDue(night, { last, name: "" }, at("03-29T01:00:01")), true);
    assert.equal(longestGap(night, at("10-01T00:00:00")), 25 * 60 * minute);
  });
});

it("the longest gap of a schedule for office hours is the weekend", () => {
  const tuesday = new Date("2026-12-15T09:00:00Z");
  assert.equal(longestGap({ cron: "*/5 9-17 * * 1-5", timeZone: "UTC" }, tuesday), (63 * 60 + 5) * 60_000);
});

it("tells when something is due next", () => {
  const now = at("01-01T10:00:30");
  const done = { last: now, name: "APP" };
  const every = { everyMs: 5 * minute };
  const next = nextDue(every, done, now) ?? assert.fail();
  assert.deepEqual([isDue(every, done, new Date(next.getTime() - 1)), isDue(every, done, next)], [false, true]);
  assert.deepEqual(nextDue({ cron: "0 3 * * *", timeZone: "UTC" }, done, now), at("01-02T03:00:00"));
  assert.equal(nextDue({ everyMs: Number.POSITIVE_INFINITY }, done, now), undefined);
});
