import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { sharedRounds } from "./shared-rounds.ts";

describe("shared rounds", () => {
  it("gives each caller a round that began after its call, even if the round before has failed", async () => {
    const rounds: PromiseWithResolvers<string>[] = [];
    const call = sharedRounds(() => {
      const round = Promise.withResolvers<string>();
      rounds.push(round);
      return round.promise;
    });
    const first = call();
    await setImmediate();
    const later = Promise.all([call(), call()]);
    rounds[0]?.reject(new Error("first"));
    await assert.rejects(first, /first/);
    await setImmediate();
    rounds[1]?.resolve("second");
    assert.deepEqual([await later, rounds.length], [["second", "second"], 2]);
  });
});
