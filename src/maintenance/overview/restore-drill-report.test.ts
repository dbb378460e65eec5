import assert from "node:assert/strict";
import { it } from "node:test";
import { hasPassed } from "./restore-drill-report.ts";

it("a drill passes with notes, and fails with a difference of any stream or of the site", () => {
  const equal = { stream: "S", messages: 1, consumers: 0, differences: [], notes: ["note"] };
  assert.equal(hasPassed([equal]), true);
  assert.equal(hasPassed([equal, { ...equal, differences: ["differs"] }]), false);
  assert.equal(hasPassed([equal], ["differs"]), false);
});
