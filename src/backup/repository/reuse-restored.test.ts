import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BackupScene } from "../../../test/support/backup-scene.ts";
import { sketchRecord } from "../../../test/support/sketch-backup.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { type ConfirmedBackup, joinConfirmed, mayConflict } from "./reuse-restored.ts";

type Span = readonly [first: number, last: number];

const ranges = (...spans: Span[]): SequenceRanges => SequenceRanges.from(spans);

/** A backup with one segment for each span, whose last message is confirmed. */
function backup(pack: string, spans: Span[], fields: Partial<StreamRecord> = {}): ConfirmedBackup {
  const sizes = { offset: 0, length: 1, messages: 1, bytes: 1, firstTime: 0, name: "" };
  const segments = spans.map(([first, last]) => ({ ...sizes, pack, first, last }));
  const record = { ...sketchRecord(), segments, live: ranges(...spans), ...fields };
  return { record, anchor: record.live.last };
}

const joined = (live: SequenceRanges, ...backups: ConfirmedBackup[]): string | undefined =>
  joinConfirmed(backups, live)
    ?.segments.map(({ pack, first, last }) => `${pack} ${first}-${last}`)
    .join(", ");

describe("RP-121: the stored segments of a restored stream", () => {
  const lost = backup("lost", [[1, 10]]);

  it("are joined where the backups follow or repeat each other", () => {
    assert.equal(joined(ranges([1, 25]), backup("saved", [[11, 20]]), lost), "lost 1-10, saved 11-20");
    assert.equal(joined(ranges([1, 25]), lost, backup("later", [[1, 20]])), "later 1-20");
  });

  it("end before a message that no backup accounts for, and before an overlapping segment", () => {
    assert.equal(joined(ranges([1, 20]), lost, backup("saved", [[12, 20]])), "lost 1-10");
    assert.equal(joined(ranges([1, 20]), lost, backup("saved", [[8, 20]])), "lost 1-10");
    assert.equal(joined(ranges([1, 20]), backup("saved", [[11, 20]])), undefined);
  });

  it("are not trusted if two histories claim one sequence", () => {
    const pin = { record: { pack: "", offset: 0, length: 0 }, packs: [], takenAt: lost.record.takenAt, reason: "" };
    const after = (isContinued: boolean) => backup("saved", [[5, 12]], { before: [{ ...pin, isContinued }] });
    assert.equal(mayConflict([lost, after(false)], ranges([1, 12])), true);
    assert.equal(mayConflict([lost, after(false)], ranges([11, 12])), false);
    assert.equal(mayConflict([lost, after(true)], ranges([1, 12])), false);
  });
});

describe("RP-121: the backup after a merge that has replaced a message in the middle", () => {
  for (const isByRestore of [true, false]) {
    it(`has the new message, if ${isByRestore ? "the restore of a mirror" : "a later run"} takes it`, async () => {
      using scene = await BackupScene.start({ S: isByRestore ? { subjects: [], mirror: { name: "ORIGIN" } } : {} });
      // The marks cover only the last messages, and a small last segment would be read again anyway.
      for (const _ of ["first", "second"]) {
        scene.server.publish("S", 100, "x".repeat(10_000));
        await scene.backUp();
      }
      const restoredFrom = isByRestore ? new Map([["S", [scene.entry()]]]) : undefined;
      scene.server.stream("S").messages[4]!.data = btoa("another");
      await scene.recordRestore({ action: "merge" });
      assert.deepEqual(await scene.backUp({ restoredFrom }), []);
      assert.deepEqual(await scene.backUp({ compareWithinMs: 0 }), [], "a full comparison finds no difference");
    });
  }
});
