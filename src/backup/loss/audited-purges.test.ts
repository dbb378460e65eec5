import assert from "node:assert/strict";
import { it } from "node:test";
import { hour, sequences, sketchRestore } from "../../../test/support/sketch-backup.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import {
  confirmedPurges,
  countMergedSince,
  countPurgedJobs,
  isHandledByRestore,
  uncheckedPurges,
} from "./audited-purges.ts";

const purgeAt = (at: string, messages?: number): AuditEvent => ({
  kind: "purge",
  account: "APP",
  stream: "S",
  at,
  receivedAt: at,
  messages,
  client: {},
});

it("a purge is unchecked if it is after the watermark, and less than 15 minutes before the last backup", () => {
  const minute = (minutes: number): string => new Date(Date.parse(hour(10)) + minutes * 60_000).toISOString();
  const events = [
    ...[1, -14, -15].map((minutes) => purgeAt(minute(minutes))),
    { ...purgeAt(minute(2)), kind: "delete" } as const,
  ];
  assert.deepEqual(uncheckedPurges({ takenAt: hour(10) }, events), [events[1], events[0]]);
  assert.deepEqual(uncheckedPurges({ takenAt: hour(10), auditedUntil: minute(-14) }, events), [events[0]]);
});

it("a purge is handled only by a later restore on this site that was not about an earlier loss", () => {
  const isHandledBy = (fields: Partial<RestoreRecord>): boolean =>
    isHandledByRestore(purgeAt(hour(10)), { beforeLosses: [hour(5)] }, [
      sketchRestore({ at: hour(9) }),
      sketchRestore(fields),
    ]);
  assert.ok(isHandledBy({ action: "create", returned: 0 }));
  assert.ok(isHandledBy({ action: "replace", returned: 0 }));
  assert.ok(isHandledBy({ action: "merge", returned: 1, undoes: [hour(8)] }));
  assert.ok(!isHandledBy({ at: hour(10) }));
  assert.ok(!isHandledBy({ isElsewhere: true }));
  assert.ok(!isHandledBy({ action: "merge", returned: 0 }));
  assert.ok(!isHandledBy({ action: "merge", undoes: [hour(8), hour(5)] }));
});

it("only a later merge of other backups offsets a purge in the counters", () => {
  const count = (fields: Partial<RestoreRecord>): number =>
    countMergedSince(purgeAt(hour(10)), { takenAt: hour(9) }, [
      sketchRestore({ action: "merge", at: hour(11), backups: [hour(5)], returned: 7, ...fields }),
    ]);
  assert.equal(count({}), 7);
  assert.equal(count({ backups: [hour(5), hour(9)] }), 0);
  assert.equal(count({ at: hour(8) }), 0);
  assert.equal(count({ action: "append" }), 0);
});

it("confirmed purges add up to no more messages than have left the stream", () => {
  const purges = [undefined, 13, 8, 5, 4, 1].map((messages) => purgeAt(hour(10), messages));
  const confirmed = confirmedPurges(purges, { messages: 10, lastSequence: 20 }, { messages: 3, lastSequence: 25 });
  assert.deepEqual(
    confirmed.map(({ messages }) => messages),
    [8, 4],
  );
});

it("bounds the number of purged jobs that no backup has", () => {
  const before = { live: sequences(1, 10), through: 10 };
  const after = { live: sequences(16, 18), through: 18 };
  assert.deepEqual(countPurgedJobs({ messages: 12 }, before, after), { minUnsaved: 2, maxUnsaved: 5, maxFinished: 3 });
  assert.deepEqual(countPurgedJobs({ messages: 3, subjects: ["a"] }, before, after), { minUnsaved: 0, maxUnsaved: 3 });
});
