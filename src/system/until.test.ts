import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SleeplessClock, TestClock } from "../../test/support/test-clock.ts";
import { retry, until } from "./until.ts";

describe("until", () => {
  it("returns the awaited answer as soon as it comes", async () => {
    const clock = new SleeplessClock();
    const ask = async (): Promise<number> => clock.time;
    assert.equal(await until({ clock }, { withinMs: 1_000, everyMs: 100 }, ask, (time) => time >= 300), 300);
  });

  it("doubles its pauses, asks a last time at the end, and returns that answer", async () => {
    const clock = new SleeplessClock();
    const asked: number[] = [];
    const patience = { withinMs: 1_000, everyMs: 100, longestPauseMs: 400 };
    const ask = async (): Promise<number> => asked.push(clock.time);
    assert.equal(await until({ clock }, patience, ask, () => false), 5);
    assert.deepEqual(asked, [0, 100, 300, 700, 1_000]);
  });

  it("ends in the middle of a pause when it is cancelled", async () => {
    const stop = new AbortController();
    const context = { clock: new TestClock(), signal: stop.signal };
    const waiting = until(context, { withinMs: 60_000, everyMs: 10_000 }, async () => false);
    stop.abort();
    await assert.rejects(waiting, { code: "CANCELLED" });
  });
});

describe("retry", () => {
  const patience = { withinMs: 1_000, everyMs: 100 };
  const isPassing = (error: unknown): boolean => error instanceof RangeError;

  it("gives the result that follows passing errors", async () => {
    const clock = new SleeplessClock();
    const work = async (): Promise<number> => (clock.time < 200 ? Promise.reject(new RangeError()) : clock.time);
    assert.equal(await retry({ clock }, patience, work, isPassing), 200);
  });

  it("throws another error at once, and a passing one when the time is over", async () => {
    const clock = new SleeplessClock();
    const failWith = (error: Error): Promise<never> =>
      retry({ clock }, patience, () => Promise.reject(error), isPassing);
    await assert.rejects(failWith(new TypeError()), TypeError);
    assert.equal(clock.time, 0);
    await assert.rejects(failWith(new RangeError()), RangeError);
    assert.equal(clock.time, 1_000);
  });
});
