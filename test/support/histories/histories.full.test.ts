import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planHistory } from "./plan-history.ts";
import { playHistories, tellPlayed } from "./play-histories.ts";

describe("random histories", () => {
  it("are the same for a seed, and 200 of them have every kind of trouble", () => {
    const plan = (seed: number): string =>
      JSON.stringify(Array.from({ length: 200 }, (_, index) => planHistory(seed, index + 1)));
    const planned = plan(7);
    assert.equal(plan(7), planned);
    assert.notEqual(plan(8).replaceAll('"seed":8', '"seed":7'), planned);
    const words =
      "bucket objects queue batches erase purge heartbeat relight nats disk tail block leader lagging slow cut";
    for (const word of words.split(" ")) assert.ok(planned.includes(`"${word}"`), word);
  });

  it("every backup restores to what the leader had, in histories that fooled the first release", async () => {
    const options = { version: "2.14", servers: 1, natsCli: false } as const;
    for (const played of await playHistories([2, 6, 13].map((number) => planHistory(1, number, options)))) {
      assert.deepEqual(played.faults, [], tellPlayed(played).join("\n"));
      assert.ok(played.judged >= 5, `only ${played.judged} backups were judged`);
    }
  });
});
