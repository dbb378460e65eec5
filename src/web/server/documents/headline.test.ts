import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type HeadlineFacts, headline } from "./headline.ts";

const minute = 60_000;
const now = new Date(2026, 11, 18, 9, 30);
const yesterday = new Date(2026, 11, 17, 23, 50).toISOString();
const total = { streams: 38, lossMs: 3.4 * minute, restoreMs: 5.2 * minute, provenAt: yesterday };
const late = { id: "no-backup APP", kind: "no-backup", account: "APP", stream: null } as const;
const slow = { id: "slow-restore APP/LOGS", kind: "slow-restore", account: "APP", stream: "LOGS" } as const;

const text = (facts: HeadlineFacts): string => headline(facts).join(" ");

describe("the headline", () => {
  it("says what would be lost, how long a restore takes and when that was proven", () => {
    assert.equal(
      text({ now, alarms: [], total, safe: 38 }),
      "38 streams are protected. Data at risk: the last 4 minutes of messages. " +
        "Estimated restore time: 6 minutes (restore-tested yesterday).",
    );
  });

  it("does not present the drill of an old backup as a restore test of today's backups", () => {
    assert.match(
      text({ now, alarms: [], total: { ...total, oldTestedBackupAt: yesterday }, safe: 38 }),
      /Estimated restore time: 6 minutes\. Restore-tested only with a backup from yesterday\.$/,
    );
  });

  it("begins with the worst that is wrong, in a short sentence", () => {
    assert.equal(
      text({ now, alarms: [late, slow], total: { ...total, streams: 2, lossMs: 30 * minute }, safe: 1 }),
      "Backups are overdue. " +
        "1 stream is protected. Data at risk: the last 30 minutes of messages. " +
        "Estimated restore time: 6 minutes (restore-tested yesterday).",
    );
  });

  it("calls no stream safe while a bucket will delete its backups", () => {
    const expiring = { id: "expiring the repository", kind: "expiring", account: null, stream: null } as const;
    assert.match(text({ now, alarms: [expiring], total, safe: 38 }), /38 streams are backed up on schedule/);
  });

  it("calls no time proven that is estimated from a part", () => {
    assert.equal(
      text({ now, alarms: [], total: { ...total, partlyDrilled: 2 }, safe: 38 }),
      "38 streams are protected. Data at risk: the last 4 minutes of messages. Estimated restore time: 6 minutes. " +
        "Drills restored only the newest messages of 2 streams and verified the rest.",
    );
  });

  it("promises no time that no drill has shown", () => {
    const unproven = { ...total, lossMs: 20_000, restoreMs: null, provenAt: null };
    assert.equal(
      text({ now, alarms: [], total: unproven, safe: 38 }),
      "38 streams are protected. Data at risk: the last 20 seconds of messages. " +
        "Estimated restore time: unknown until all streams are restore-tested.",
    );
  });

  it("promises no small loss while a stream has no backup, or a backup does not restore", () => {
    assert.equal(
      text({ now, alarms: [], total, safe: 38, withoutBackup: ["APP/HUGE"] }),
      "1 stream has no backup yet. Unprotected: APP/HUGE. 38 streams are backed up on schedule.",
    );
    assert.doesNotMatch(text({ now, alarms: [late], total, safe: 37, mayNotRestore: true }), /at risk|restore time/);
  });

  it("says so when all streams have been deleted", () => {
    assert.match(
      text({ now, alarms: [], total: null, safe: 0, deleted: 3 }),
      /^All backed-up streams have been deleted/,
    );
  });

  it("calls nothing safe where there is no backup", () => {
    assert.match(text({ now, alarms: [], total: null, safe: 0 }), /^The repository has no backups yet/);
    assert.equal(text({ now, alarms: [slow], total: null, safe: 0 }).includes("protected"), false);
  });
});
