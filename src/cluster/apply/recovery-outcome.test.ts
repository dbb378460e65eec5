import assert from "node:assert/strict";
import { it } from "node:test";
import { decisionTable } from "../../../test/support/decision-table.ts";
import { failedReport } from "../../restore/plan/loss-report.ts";
import { buildRecoveryOutcome, type EndedRun } from "./recovery-outcome.ts";
import type { RecoveryOutcome } from "./recovery-request.ts";

type Run = { readonly [Key in keyof EndedRun]?: unknown } & { readonly status?: RecoveryOutcome["status"] };

const step = "restore:APP/S";
const item = { step, text: "text", hint: "hint" };
const problem = { step, error: { message: "text", hint: "hint" } };

function outcomeOf({ status = "recovered", ...changes }: Run): RecoveryOutcome {
  const run = {
    begun: new Date(0),
    seconds: 1,
    steps: [{ id: step, state: "done", target: { account: "APP", stream: "S", consumer: null } }],
    tally: { deviations: [], failures: [] },
    checks: [],
    leftovers: [],
    missing: [],
    released: [],
    lossReport: { back: [], onlyInBackup: [], inNoBackup: [] },
    fewer: null,
    plan: null,
  };
  return buildRecoveryOutcome(status, { ...run, ...changes } as EndedRun);
}

function endOf(run: Run): string {
  const { status, failed, left } = outcomeOf(run);
  return [status, ...failed, ...left.map(({ step, text }) => step ?? text)].join(" ");
}

decisionTable("the status of a recovery", endOf, {
  "is recovered after its steps": [{}, "recovered"],
  "is whole without steps": [{ steps: [] }, "whole"],
  "is left with a manual check": [{ checks: [item] }, `left ${step}`],
  "is left with leftovers of the plan": [{ leftovers: [item, { ...item, step: null }] }, `left ${step} text`],
  "is left with a deviation": [{ tally: { deviations: [problem], failures: [] } }, `left ${step}`],
  "is left with missing data that no step mentions": [{ missing: [{ key: "APP/S" }] }, "left missing:APP/S"],
  "names missing data once": [{ missing: [{ key: "APP/S" }], checks: [item], leftovers: [item] }, `left ${step}`],
  "is failed if a step of one stream has failed": [
    { tally: { deviations: [], failures: [problem] } },
    `failed ${step}`,
  ],
  "is failed if a step has failed and work is left": [
    { status: "left", tally: { deviations: [], failures: [problem] } },
    `failed ${step}`,
  ],
  "names the step that has stopped it": [{ status: "failed" }, `failed ${step}`],
  "names that step once": [{ status: "failed", tally: { deviations: [], failures: [problem] } }, `failed ${step}`],
  "stays failed without steps": [{ status: "failed", steps: [] }, "failed"],
  "stays cancelled": [{ status: "cancelled", checks: [item] }, `cancelled ${step}`],
});

it("a recovery calls the cluster healthy only if nothing is missing, and names accepted losses", () => {
  assert.match(outcomeOf({}).summary, /1 step completed .* is healthy\.$/);
  for (const run of [{ lossReport: failedReport("S") }, { fewer: "S has 2 of 3 replicas" }])
    assert.doesNotMatch(outcomeOf(run).summary, /healthy/);
  assert.match(outcomeOf({ released: ["APP/S"] }).summary, /data loss: APP\/S/);
});
