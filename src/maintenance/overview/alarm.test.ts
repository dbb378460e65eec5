import assert from "node:assert/strict";
import { it } from "node:test";
import { RelightError } from "../../errors.ts";
import { causedBy, failureOf } from "./alarm.ts";

it("an alarm replaces the default timeout hint, but keeps a specific one", () => {
  const alarmHint = (hint?: string) =>
    causedBy("backup failed", failureOf(new RelightError("TIMEOUT", "timed out", { hint }))).hint;
  assert.equal(alarmHint(), "Check that the NATS servers are healthy and reachable.");
  assert.equal(alarmHint("Check the bucket."), "Check the bucket.");
});
