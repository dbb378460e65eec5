import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { backupAfter, backupBefore } from "./moments.ts";

const backups = ["2026-12-18T03:00:00.000Z", "2026-12-18T03:05:00.500Z", "2026-12-18T03:10:00.000Z"].map((at) => ({
  at,
  snapshot: at,
  messages: 1,
  lastSequence: 1,
}));

describe("moments of a stream", () => {
  it("finds the backups around a time, never that of the time itself", () => {
    assert.equal(backupBefore(backups, "2026-12-18T03:05:00.500Z"), "2026-12-18T03:00:00.000Z");
    assert.equal(backupBefore(backups, "2026-12-18T03:07:00.000Z"), "2026-12-18T03:05:00.500Z");
    assert.equal(backupBefore(backups, "2026-12-18T03:00:00.000Z"), undefined);
    assert.equal(backupAfter(backups, "2026-12-18T03:05:00.500Z"), "2026-12-18T03:10:00.000Z");
    assert.equal(backupAfter(backups, "2026-12-18T03:10:00.000Z"), undefined);
  });
});
