import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import type { StreamRestoreResult } from "../../restore/job/restore-result.ts";
import { emptyReport, type LossReport } from "../../restore/plan/loss-report.ts";
import type { RestorePlan } from "../../restore/plan/restore-plan.ts";
import { printLossSummary } from "./loss-summary.ts";
import { printManyResults } from "./many-merges.ts";
import { dropHeldText, holdText, printText, releaseText } from "./print-text.ts";

/** The stdout of a successful command that runs with `--quiet`. */
function quietOutput(context: TestContext, print: () => void): string {
  const { mock } = context.mock.method(process.stdout, "write", () => true);
  try {
    holdText();
    print();
    dropHeldText();
  } finally {
    releaseText();
    mock.restore();
  }
  return mock.calls.map((call) => call.arguments[0]).join("");
}

function skippedMerge(inNoBackup: number): StreamRestoreResult {
  const merge = { leftOut: [], removedAgain: [], consumed: 0, inNoBackup };
  const plan = { stream: "ORDERS", action: "skip", merge } as unknown as RestorePlan;
  return { stream: "ORDERS", status: "skipped", plan };
}

describe("--quiet", () => {
  it("prints a copy's report only if damaged snapshots were skipped", (context) => {
    const outputOf = (text: string): string => quietOutput(context, () => printText(text));
    assert.equal(outputOf("Copied 2 snapshots to far (0 already present)\n"), "");
    assert.notEqual(outputOf("Skipped 1 snapshot with accepted damage\n"), "");
  });

  it("prints the summary of a large merge if an unchanged stream has unrecoverable messages", (context) => {
    const outputOf = (lost: number): string => quietOutput(context, () => printManyResults([skippedMerge(lost)]));
    assert.equal(outputOf(0), "");
    assert.match(outputOf(3), /ORDERS: cannot restore 3 messages/);
  });

  it("prints a restore's report if data remains only in a backup", (context) => {
    const outputOf = (report: LossReport): string => quietOutput(context, () => printLossSummary(report));
    const data = { stream: "ORDERS", reason: "missing", unit: "message", count: 5, backup: null } as const;
    assert.equal(outputOf(emptyReport), "");
    const report = { ...emptyReport, onlyInBackup: [{ ...data, isOpen: false, command: null }] };
    assert.match(outputOf(report), /ORDERS: 5 messages/);
  });
});
