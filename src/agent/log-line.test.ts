import assert from "node:assert/strict";
import { it } from "node:test";
import type { AgentEvent } from "./job-context.ts";
import { sharedStreamDetails, streamDetails } from "./log-details.ts";
import { logLineJson, logLineText } from "./log-line.ts";

const at = "2027-01-02T03:04:05.678Z";

it("a text log has one line per event, whatever the text and the hint contain", () => {
  const line = logLineText({ kind: "trouble", at, text: "failed:\n  first\n\nsecond", hint: "Fix it.\nRetry." });
  assert.equal(line, "2027-01-02 03:04:05 UTC  FAILED  failed: first; second  hint: Fix it. Retry.\n");
});

it("a text log tells a warning from a critical alarm", () => {
  assert.match(logLineText({ kind: "alarm", at, text: "t", level: "warn" }), / WARN /);
  assert.match(logLineText({ kind: "alarm", at, text: "t", level: "error" }), / ALARM /);
});

it("a JSON log line keeps its released fields, and adds a level and details", () => {
  const details = { account: "APP", stream: "ORDERS", durationMs: 12, bytes: 34 };
  assert.deepEqual(logLineJson({ kind: "backup", at, text: "t", hint: "h", ...details }), {
    type: "backup",
    time: at,
    level: "info",
    text: "t",
    hint: "h",
    ...details,
  });
  const levelOf = (event: Omit<AgentEvent, "at" | "text">): string => logLineJson({ at, text: "", ...event }).level;
  assert.equal(levelOf({ kind: "drill", failed: true }), "error");
  assert.equal(levelOf({ kind: "warning" }), "warn");
  assert.equal(levelOf({ kind: "alarm", level: "warn" }), "warn");
});

it("an event names an account or a stream only if it applies to nothing else", () => {
  const orders = { account: "APP", stream: "ORDERS" };
  assert.deepEqual(sharedStreamDetails([orders]), orders);
  assert.deepEqual(sharedStreamDetails([orders, { ...orders, stream: "LOGS" }]), { account: "APP" });
  assert.deepEqual(sharedStreamDetails([orders, { ...orders, account: "SHOP" }]), {});
  assert.deepEqual(streamDetails({ account: "APP", stream: "*" }), { account: "APP" });
});
