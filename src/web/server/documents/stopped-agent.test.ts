import assert from "node:assert/strict";
import { it } from "node:test";
import { ago, backedUp, now, sketchFacts } from "../../../../test/support/sketch-overview.ts";
import { overviewDocument } from "./overview-document.ts";
import { stoppedAgent } from "./stopped-agent.ts";

function judge(lease: { isRunning: boolean; seenAt: string }, backupAt: string, failedAt = ago(40)) {
  const unexpected = [{ account: "APP", stream: "*", code: "failed", text: "no server", at: failedAt }] as const;
  const facts = sketchFacts([backedUp("ORDERS", backupAt)], { unexpected });
  const histories = { since: "", pointsOf: () => [], bytesOf: () => null };
  const { alarms } = overviewDocument({ facts, now, address: "", trouble: undefined, histories });
  const stopped = stoppedAgent(lease, facts, alarms);
  return stopped && [stopped.notice, ...stopped.alarms.map(({ cause }) => cause)];
}

it("a stopped agent is the cause of late backups, unless a command has tried since", () => {
  const stopped = { isRunning: false, seenAt: ago(10) };
  const notice = "The agent is not running. It was last seen at 2026-12-18 11:50:00 UTC.";
  assert.deepEqual(judge(stopped, ago(10, -5_000)), [notice]);
  assert.deepEqual(judge(stopped, ago(50)), [notice, "the agent is not running"]);
  assert.deepEqual(judge(stopped, ago(50), ago(5)), [notice, "no server"]);
  assert.equal(judge(stopped, ago(5)), undefined);
  assert.equal(judge({ ...stopped, isRunning: true }, ago(50)), undefined);
});
