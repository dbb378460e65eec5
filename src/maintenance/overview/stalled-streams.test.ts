import assert from "node:assert/strict";
import { it } from "node:test";
import { hour, sketchEntry } from "../../../test/support/sketch-backup.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { noFacts } from "./facts.ts";
import { judgedFacts } from "./judged-facts.ts";
import { overviewOf } from "./overview.ts";
import { stalledStreams } from "./stalled-streams.ts";

const at = hour(10);
const later = new Date(Date.parse(at) + 1_000).toISOString();

function isStalled(account: string, stream: string, ...entries: readonly Partial<StreamEntry>[]): boolean {
  const stalls = [{ streams: [{ account, stream }], since: at, text: "timed out", hint: "" }];
  const followers = [{ id: "agent", host: "host", at, isRenewed: false, stalls }];
  const facts = judgedFacts({ ...noFacts, streams: entries.map((entry) => sketchEntry(entry)), followers });
  return stalledStreams(facts, overviewOf(facts, new Date(later))).size > 0;
}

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
