import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hour, sketchEntry } from "../../../test/support/sketch-backup.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import type { LossRecord } from "../../repository/snapshots/loss-record.ts";
import { hasDeletionEvent, lateEvents, rulesOutDataLoss } from "./deletion-evidence.ts";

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

  const event: AuditEvent = {
    account: "APP",
    stream: "S",
    kind: "delete",
    at: hour(11),
    receivedAt: hour(11),
    client: {},
  };

  it("checks an event against the server's clock, the store's clock and every restore", () => {
    const last = { entry: sketchEntry(), record: { created: hour(1), serverTime: hour(11) }, restores: [] };
    const beforeBackup = (ms: number): string => new Date(Date.parse(hour(10)) - ms).toISOString();
    assert.ok(
      hasDeletionEvent(last, [
        { ...event, kind: "purge" },
        { ...event, receivedAt: beforeBackup(5_000) },
      ]),
    );
    assert.ok(!hasDeletionEvent(last, [{ ...event, receivedAt: beforeBackup(5_001) }]));
    assert.ok(!hasDeletionEvent(last, [{ ...event, kind: "purge" }]));
    assert.ok(!hasDeletionEvent(last, [{ ...event, at: hour(10) }]));
    assert.ok(hasDeletionEvent({ ...last, restores: [{ at: hour(10) }] }, [event]));
    assert.ok(!hasDeletionEvent({ ...last, restores: [{ at: hour(10) }, { at: hour(11) }] }, [event]));
  });

  it("does not take an event from a leaf link for evidence if a restore may have sent the request", () => {
    const last = { entry: sketchEntry(), record: { created: hour(1) }, restores: [] };
    const viaLeaf = [{ ...event, client: { leaf: "hub" } }];
    const restoredBefore = (ms: number) => ({
      ...last,
      restores: [{ at: new Date(Date.parse(event.receivedAt) - ms).toISOString() }],
    });
    assert.ok(hasDeletionEvent(last, viaLeaf));
    assert.ok(hasDeletionEvent(restoredBefore(1), [event]));
    assert.ok(!hasDeletionEvent(restoredBefore(5_000), viaLeaf));
    assert.ok(hasDeletionEvent(restoredBefore(5_001), viaLeaf));
    const entry = sketchEntry({ isSafety: true });
    assert.ok(!hasDeletionEvent({ ...last, entry }, viaLeaf));
    assert.ok(hasDeletionEvent({ ...restoredBefore(5_001), entry }, viaLeaf));
  });

  it("accepts a late event only for the stream's sole loss, if that was reported without evidence", () => {
    const eventsFor = (fields: object, beforeLosses?: string[]) => {
      const loss = { kind: "vanished", backupAt: hour(10), detectedAt: hour(11), ...fields } as LossRecord;
      return lateEvents(sketchEntry({ losses: [loss], beforeLosses }), [event]);
    };
    assert.deepEqual(eventsFor({}), [event]);
    assert.deepEqual(eventsFor({}, [hour(5)]), []);
    assert.deepEqual(lateEvents(sketchEntry(), [event]), []);
    for (const fields of [{ detectedAt: hour(10) }, { audit: event }, { backupAt: hour(9) }, { kind: "went-back" }])
      assert.deepEqual(eventsFor(fields), []);
  });

  it("trusts a standalone server only if it has not restarted", () => {
    const server = { id: "N1", name: "n1", isClustered: false };
    const survivors = [
      { isNewer: true, hasSameRaftGroup: false },
      { isNewer: false, hasSameRaftGroup: true },
    ];
    assert.ok(rulesOutDataLoss({ server, isSameProcess: true, survivors: [] }));
    assert.ok(!rulesOutDataLoss({ server, isSameProcess: false, survivors }));
    assert.ok(rulesOutDataLoss({ server: undefined, isSameProcess: false, survivors }));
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
