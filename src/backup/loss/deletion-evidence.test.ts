import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hour, sketchEntry } from "../../../test/support/sketch-backup.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import { hasDeletionEvent, rulesOutDataLoss } from "./deletion-evidence.ts";

describe("evidence of a deletion", () => {
  it("RT-52: an event counts only after the last backup and the last restore", () => {
    const entry = { ...sketchEntry(), takenAt: hour(10) };
    const last = { entry, record: { created: hour(1) }, restores: [] };
    const eventsAt = (at: string): AuditEvent[] => [{ ...entry, kind: "delete", at, receivedAt: at, client: {} }];
    assert.ok(hasDeletionEvent(last, eventsAt(hour(11))));
    assert.ok(!hasDeletionEvent(last, eventsAt(hour(9))));
    assert.ok(!hasDeletionEvent({ ...last, restores: [{ at: hour(12) }] }, eventsAt(hour(11))));
    assert.ok(!hasDeletionEvent({ ...last, record: { created: hour(12) } }, eventsAt(hour(11))));
  });

  it("RT-53: a cluster must have kept another stream, and be neither rolled back nor restored", () => {
    const server = { id: "N1", name: "n1", isClustered: true };
    const verdict = (isSameProcess: boolean, isNewer: boolean, hasSameRaftGroup: boolean): boolean =>
      rulesOutDataLoss({ server, isSameProcess, survivors: [{ isNewer, hasSameRaftGroup }] });
    assert.ok(!rulesOutDataLoss({ server, isSameProcess: true, survivors: [] }));
    assert.ok(verdict(true, false, false));
    assert.ok(verdict(false, true, true));
    assert.ok(!verdict(false, false, true));
    assert.ok(!verdict(false, true, false));
  });
});
