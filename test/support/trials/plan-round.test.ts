import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planRound } from "./plan-round.ts";

const rounds = Array.from({ length: 400 }, (_, seed) => planRound(seed));

describe("the round of a seed", () => {
  it("is always the same, and another one for another seed", () => {
    for (const round of rounds.slice(0, 20)) assert.deepEqual(planRound(round.seed), round);
    assert.equal(new Set(rounds.map(({ seed: _, ...rest }) => JSON.stringify(rest))).size, rounds.length);
  });

  it("leaves the meta group a quorum, and ends with a run that is right", () => {
    for (const { seed, servers, disasters } of rounds) {
      let members = servers.length;
      for (const { losses, runs } of disasters) {
        const gone = losses.filter(({ returns }) => !returns).length;
        assert.ok((members - gone) * 2 > members, `seed ${seed}`);
        members -= gone;
        assert.deepEqual([runs.at(-1)?.mistake, runs.at(-1)?.cut], [null, null], `seed ${seed}`);
      }
    }
  });

  it("has all there is: every kind of stream, loss, mistake and memory", () => {
    const seen = new Set<string>();
    for (const { streams, disasters } of rounds) {
      for (const { sort, homes } of streams) seen.add(`${sort} ${homes.length}`);
      seen.add(`${new Set(streams.map(({ account }) => account)).size} accounts`);
      seen.add(`${disasters.length} disasters`);
      for (const { before, losses, runs, afterwards } of disasters) {
        seen.add(afterwards);
        seen.add(`${before.filter(({ kind }) => kind === "look").length} looks`);
        seen.add(`${before.filter(({ kind }) => kind === "back-up").length} backups`);
        for (const { how, disk, returns } of losses) seen.add(`${how} ${disk} ${returns}`);
        for (const { mistake, cut } of runs) seen.add(`${mistake} ${cut?.signal}`);
      }
    }
    // The sum counts 5 stream kinds with 1 to 3 replicas, then the variants of accounts (2), disasters (2), looks (3),
    // backups (3), losses (8), runs (7) and ends (3).
    assert.equal(seen.size, 15 + 2 + 2 + 3 + 3 + 8 + 7 + 3, [...seen].sort().join("\n"));
  });
});
