import assert from "node:assert/strict";
import { it } from "node:test";
import { TestClock } from "../../../test/support/test-clock.ts";
import { Heartbeat } from "./heartbeat.ts";

it("a heartbeat bears answers that come late, and gives up after four questions without any", async () => {
  const clock = new TestClock();
  const unanswered: (() => void)[] = [];
  let silences = 0;
  const heartbeat = new Heartbeat({
    clock,
    everyMs: 1_000,
    ask: (answered) => unanswered.push(answered),
    onSilence: () => silences++,
  });
  heartbeat.start();
  for (let round = 0; round < 5; round++) {
    await clock.advance(4_000);
    unanswered.splice(0).at(-1)?.();
  }
  assert.equal(silences, 0);
  await clock.advance(5_000);
  assert.equal(silences, 1);
  heartbeat.stop();
});
