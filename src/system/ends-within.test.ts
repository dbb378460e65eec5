import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { TestClock } from "../../test/support/test-clock.ts";
import { endsWithin } from "./ends-within.ts";

describe("waiting for work to end", () => {
  it("gives up when the context's clock says so, and not at a cancellation", async () => {
    const clock = new TestClock();
    const answers: boolean[] = [];
    const context = { clock, signal: AbortSignal.abort() };
    void endsWithin(new Promise(() => {}), 60_000, context).then((answer) => answers.push(answer));
    await clock.advance(59_999);
    assert.deepEqual(answers, []);
    await clock.advance(1);
    assert.deepEqual(answers, [false]);
  });

  it("reports work that ends in time, and throws what it throws", async () => {
    assert.equal(await endsWithin(Promise.resolve(), 60_000), true);
    await assert.rejects(endsWithin(Promise.reject(new Error("failed")), 60_000), /failed/);
  });
});
