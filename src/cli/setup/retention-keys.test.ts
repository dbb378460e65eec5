import assert from "node:assert/strict";
import { it } from "node:test";
import { dayMs } from "../../time/duration.ts";
import { settingsFromAnswers } from "./answers.ts";
import { retentionKeys } from "./retention-keys.ts";

function policyFor(duration: string | undefined): unknown {
  const retention = duration === undefined ? undefined : retentionKeys(duration);
  const answers = { server: { server: "nats://127.0.0.1:4999" }, place: {}, alarms: {}, retention };
  return JSON.parse(JSON.stringify(settingsFromAnswers(answers, "/relight.yaml").retention.policy));
}

it("setup writes a policy that ends at the answer, and keeps the default without one", () => {
  assert.deepEqual(policyFor("90d"), { withinMs: 2 * dayMs, hourly: 168, daily: 90 });
  assert.deepEqual(policyFor("1 day"), { withinMs: dayMs, hourly: 24, daily: 1 });
  assert.deepEqual(policyFor("10y"), policyFor(undefined));
  for (const invalid of ["6m", "30", "soon"]) assert.throws(() => retentionKeys(invalid), /at least one day/);
});
