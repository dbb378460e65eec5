import assert from "node:assert/strict";
import { it } from "node:test";
import { hour, sketchEntry } from "../../../test/support/sketch-backup.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { noFacts, type RepositoryFacts } from "./facts.ts";
import { judgedFacts } from "./judged-facts.ts";
import { overviewOf } from "./overview.ts";
import { stalledStreams } from "./stalled-streams.ts";

const at = hour(10);
const later = new Date(Date.parse(at) + 1_000).toISOString();

function factsOf(account: string, stream: string, ...entries: readonly Partial<StreamEntry>[]): RepositoryFacts {
  const stalls = [{ streams: [{ account, stream }], since: at, text: "timed out", hint: "" }];
  const followers = [{ id: "agent", host: "host", at, isRenewed: false, stalls }];
  const streams = entries.map((entry) => sketchEntry(entry));
  return judgedFacts({ ...noFacts, streams, followers, withoutAgent: { shards: [], faults: [] } });
}

const hasStall = (facts: RepositoryFacts): boolean =>
  stalledStreams(facts, overviewOf(facts, new Date(later))).size > 0;
const isStalled = (...given: Parameters<typeof factsOf>): boolean => hasStall(factsOf(...given));

it("a stall ends with its account: when that is unreachable, or the agent was restarted for another", () => {
  const unreachable = { cause: "redirected", successor: "SHOP" } as const;
  assert.ok(isStalled("APP", "S", { takenAt: hour(9), vanishedAt: at }));
  assert.ok(!isStalled("APP", "S", { takenAt: hour(9), vanishedAt: at, unreachable }));

  // The agent's targets have the accounts and the time of these backups.
  const underAgent = (account: string, takenAt: string): boolean =>
    hasStall({ ...factsOf("APP", "NEW", { account, takenAt }), withoutAgent: undefined });
  assert.deepEqual(
    [underAgent("SHOP", later), underAgent("SHOP", hour(9)), underAgent("APP", later)],
    [false, true, true],
  );
});

it("a stall ends when all of its streams have been backed up since the follower's note", () => {
  const backedUp = { takenAt: later };
  assert.ok(isStalled("APP", "S", { takenAt: at }));
  assert.ok(!isStalled("APP", "S", backedUp));

  assert.ok(isStalled("APP", "*", backedUp, { stream: "T", takenAt: at }));
  assert.ok(!isStalled("APP", "*", backedUp, { stream: "T", vanishedAt: at }, { account: "SHOP" }));
  assert.ok(isStalled("SHOP", "*", backedUp));

  assert.ok(isStalled("*", "*", backedUp, { account: "SHOP" }));
  assert.ok(!isStalled("*", "*", backedUp, { ...backedUp, account: "SHOP" }));
});
