import assert from "node:assert/strict";
import { it } from "node:test";
import { entryOf, hoursAgo } from "../../../test/support/plain-catalogue.ts";
import type { LossRecord } from "../../repository/snapshots/loss-record.ts";
import { type StreamEntry, snapshotId } from "../../repository/snapshots/snapshot.ts";
import { mayHaveNewerBackup } from "./missing-backups.ts";

it("RP-130: a missing snapshot affects only the restores that could have used it", () => {
  const id = snapshotId(new Date(hoursAgo(5)));
  const affects = (last: StreamEntry[], request: Partial<Parameters<typeof mayHaveNewerBackup>[2]> = {}) =>
    mayHaveNewerBackup(id, last, { purpose: "restore", streams: [], ...request });
  const [older, newer] = [entryOf("OLD", 6), entryOf("NEW", 4)];
  assert.deepEqual([affects([]), affects([older, newer]), affects([newer])], [true, true, false]);
  assert.equal(affects([older], { until: new Date(hoursAgo(5.5)) }), false);
  const named = ["NEW", "APP/NEW", "OLD", "*"].map((name) => affects([older, newer], { streams: [name] }));
  assert.deepEqual(named, [false, false, true, true]);

  const deletedAt = (age: number) => affects([{ ...older, vanishedAt: hoursAgo(age) }]);
  assert.deepEqual([deletedAt(5.5), deletedAt(4)], [false, true]);

  const purgedAt = (age: number): StreamEntry[] => {
    const loss = { backupAt: hoursAgo(6), detectedAt: hoursAgo(age) } as LossRecord;
    return [{ ...newer, beforeLosses: [loss.backupAt], losses: [loss] }];
  };
  const undo = { purpose: "undo" } as const;
  assert.deepEqual(
    [affects(purgedAt(4), undo), affects(purgedAt(5.5), undo), affects(purgedAt(4))],
    [true, false, false],
  );
});
