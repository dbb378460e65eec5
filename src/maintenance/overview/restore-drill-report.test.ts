import assert from "node:assert/strict";
import { it } from "node:test";
import { hasPassed, type RestoreDrillReport, storedVerdict } from "./restore-drill-report.ts";

it("a drill passes with notes, and fails with a difference of any stream or of the site", () => {
  const equal = { stream: "S", messages: 1, consumers: 0, differences: [], notes: ["note"] };
  assert.equal(hasPassed([equal]), true);
  assert.equal(hasPassed([equal, { ...equal, differences: ["differs"] }]), false);
  assert.equal(hasPassed([equal], ["differs"]), false);
});

it("a drill of no stream has not passed, even if its stored report says so", () => {
  assert.equal(hasPassed([]), false);
  const report = (passed: boolean, streams: readonly object[]) => ({ passed, streams }) as RestoreDrillReport;
  assert.deepEqual([report(true, []), report(true, [{}]), report(false, [{}])].map(storedVerdict), [
    false,
    true,
    false,
  ]);
});
