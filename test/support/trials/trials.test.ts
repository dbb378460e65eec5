import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isLong } from "../tested-versions.ts";
import { planRound } from "./plan-round.ts";
import { playRound } from "./play-round.ts";

/** Quick rounds that cover a lot. `npm run soak -- trials` plays any number of others. */
const rounds = [
  ["2.15", 79749, "all was backed up, Relight had seen a stream only while it was empty, and its first run is killed"],
  ["2.10", 115714, "Relight meets the cluster after the death, all is released, and the nats CLI made the backup"],
] as const;

describe("a random disaster", () => {
  for (const [version, seed, what] of rounds.slice(0, isLong ? undefined : 1)) {
    it(`CA-14, seed ${seed} on ${version}: ${what}`, async () => {
      const { story, faults } = await playRound(planRound(seed), version);
      assert.deepEqual(faults, [], story.join("\n"));
    });
  }
});
