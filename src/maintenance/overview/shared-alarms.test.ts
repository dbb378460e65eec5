import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Targets } from "../../repository/reports/targets.ts";
import { shardOf } from "../../repository/snapshots/shard.ts";
import { alarmsOf } from "./alarms.ts";
import { noFacts, type RepositoryFacts } from "./facts.ts";
import { overviewOf } from "./overview.ts";

const at = (time: string): string => `2026-12-18T${time}:00.000Z`;
const targets: Targets = {
  accounts: [{ label: "context app", name: "APP" }],
  streams: null,
  exclude: [],
  exceptions: [],
  shards: 2,
  loseAtMostMs: 15 * 60_000,
  backWithinMs: null,
  verifiedWithinMs: null,
  provenWithinMs: null,
};
const streams = ["A", "B", "C", "D", "E", "F"].map((stream) => ({ account: "APP", stream }));
const [ofSecond = assert.fail()] = streams.filter((one) => shardOf(one, 2) === 1);

/** The first shard is well at 10:20. */
function alarms(second: { backedUp: string; seen: string }, more: Partial<RepositoryFacts> = {}): readonly string[] {
  const facts: RepositoryFacts = {
    ...noFacts,
    streams: streams.map((one) => ({
      ...one,
      record: { pack: "", offset: 0, length: 0 },
      packs: [],
      messages: 1,
      lastSequence: 1,
      takenAt: at(shardOf(one, 2) === 0 ? "10:19" : second.backedUp),
      vanishedAt: null,
    })),
    newest: { targets: { at: at("08:00"), content: targets } },
    shards: ["10:20", second.seen].map((seen, index) => ({
      index,
      count: 2,
      report: undefined,
      isRunning: seen === "10:20",
      seenAt: at(seen),
      missedSince: at(seen),
    })),
    ...more,
  };
  return alarmsOf(facts, overviewOf(facts, new Date(at("10:20")))).map(({ id }) => id);
}

describe("the alarms about shards", () => {
  it("leave a shard the time to start again", () => {
    assert.deepEqual(alarms({ backedUp: "10:10", seen: "10:12" }), []);
  });

  it("stand for all late streams of a shard, also if it still has its lease", () => {
    assert.deepEqual(alarms({ backedUp: "10:00", seen: "10:12" }), ["no-shard 1/2"]);
    assert.deepEqual(alarms({ backedUp: "10:00", seen: "10:20" }), ["no-shard 1/2"]);
  });

  it("name a missing shard although a person has backed up its streams", () => {
    assert.deepEqual(alarms({ backedUp: "10:19", seen: "10:00" }), ["no-shard 1/2"]);
  });

  it("do not blame an account for the streams of a shard that is down", () => {
    const unexpected = [{ account: "APP", stream: "*", code: "failed", text: "timeout", at: at("10:05") } as const];
    assert.deepEqual(alarms({ backedUp: "10:00", seen: "10:02" }, { unexpected }), ["no-shard 1/2"]);
  });

  it("hide no stream that fails by itself", () => {
    const unexpected = [{ ...ofSecond, code: "failed", text: "no leader", at: at("10:01") } as const];
    assert.deepEqual(alarms({ backedUp: "10:00", seen: "10:02" }, { unexpected }), [
      "no-shard 1/2",
      `stream-not-backed-up APP/${ofSecond.stream}`,
    ]);
  });
});
