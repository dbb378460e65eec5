import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { RecoveryOutcome, StepRecord } from "../../cluster/apply/recovery-request.ts";
import { renderRecovery } from "./recovery-report.ts";

function rendered(...steps: readonly Partial<StepRecord>[]): string {
  const rest = { status: "left", summary: "1 thing is left.", failed: [], left: [], plan: null };
  const places = { ledger: "/state/prod.json", audit: "/state/prod.audit.jsonl" };
  return renderRecovery({ ...rest, ...places, steps } as unknown as RecoveryOutcome, false);
}

describe("the result of a recovery as text", () => {
  it("shows where a stream was restored", () => {
    const evidence = [
      "restored from a backup",
      "Source: account APP, cluster west",
      "Target: account APP, cluster east",
    ];
    const step = { kind: "restore", state: "done", target: { account: "APP", stream: "W" }, arguments: {}, evidence };
    const text = rendered({ ...step, arguments: { takenAt: "2027-01-01T00:00:00Z" } } as unknown as StepRecord);
    assert.match(
      text,
      /Restored APP\/W .*\n +Source: account APP, cluster west\n +Target: account APP, cluster east\n/,
    );
  });

  it("names no target for a stream that was restored where it had been", () => {
    const step = { kind: "restore", state: "done", target: { account: "APP", stream: "W" } };
    const details = { arguments: { takenAt: "2027-01-01T00:00:00Z" }, evidence: ["Target: account APP"] };
    assert.doesNotMatch(rendered({ ...step, ...details } as unknown as StepRecord), /Target/);
  });

  it("names the backups that it made, as nothing else may be left", () => {
    const place = /^New backups: \/state\/prod\.backups$/m;
    assert.match(rendered({ kind: "salvage", state: "done" }), place);
    assert.match(rendered({ kind: "back-up-first", state: "done" }), place);
    assert.doesNotMatch(rendered({ kind: "salvage", state: "failed" }, { kind: "peer-remove", state: "done" }), place);
  });
});
