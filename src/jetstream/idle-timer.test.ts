import assert from "node:assert/strict";
import { it } from "node:test";
import { TestClock } from "../../test/support/test-clock.ts";
import { IdleTimer } from "./idle-timer.ts";

it("a silence is none while something is heard, nor where the process itself stood still", async () => {
  const verdict = Promise.withResolvers<void>();
  const looks: boolean[] = [];
  using silence = new IdleTimer(200, (tooLong) => {
    looks.push(tooLong);
    if (tooLong) verdict.resolve();
  });
  for (const until = performance.now() + 1_000; performance.now() < until;);
  await new Promise((resolve) => setImmediate(resolve));
  assert.ok(looks.length <= 1 && !looks.includes(true), "a second of standing still is one look");
  silence.heard();
  await verdict.promise;
  assert.deepEqual(looks.slice(-5), [false, false, false, false, true]);
});

it("a silence goes by the context's clock, and may be ended by its own check", async () => {
  const clock = new TestClock();
  const reported: number[] = [];
  const check = (tooLong: boolean): void => {
    if (!tooLong) return;
    reported.push(clock.now());
    silence[Symbol.dispose]();
  };
  const silence = new IdleTimer(10_000, check, { clock });
  await clock.advance(20_000);
  assert.deepEqual(reported, [10_250]);
});
