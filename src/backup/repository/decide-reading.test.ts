import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  differed,
  diverged,
  hour,
  round,
  sketchEntry,
  sketchLook,
  sketchRecord,
  sketchRestore,
} from "../../../test/support/sketch-backup.ts";
import type { FormerConsumer } from "../../repository/snapshots/stream-record.ts";
import type { CheckedBackup } from "./check-backup.ts";
import {
  hasDoubt,
  isStale,
  recordToContinue,
  type StreamInspection,
  unchangedEntry,
  waitsForRestore,
} from "./decide-reading.ts";

const record = sketchRecord();
const repaired = sketchRecord();
const unread: CheckedBackup = { kind: "unread", compared: round };
const confirmed = (one = record): CheckedBackup => ({ kind: "confirmed", compared: round, record: one });

describe("a stream keeps its last record", () => {
  const entryOf = (more: Partial<StreamInspection>, isSafety?: true) =>
    unchangedEntry(sketchLook({ intact: { record, isWhole: true }, ...more }), { started: hour(12), isSafety });
  const former = [
    { name: "known", cause: "ahead" },
    { name: "deleted", cause: "deleted" },
  ] as FormerConsumer[];
  const withFormer = { intact: { record: sketchRecord({ former }), isWhole: true } };
  const withLosses = { lastEntry: sketchEntry({ beforeLosses: [hour(6), hour(4)] }) };

  const cases: readonly (readonly [keeps: boolean, name: string, Partial<StreamInspection>])[] = [
    [true, "no comparison was due", {}],
    [true, "the server has confirmed it", { checked: confirmed() }],
    [false, "the comparison has replaced segments", { checked: confirmed(repaired) }],
    [false, "the server does not confirm it", { checked: { kind: "unconfirmed" } }],
    [false, "it lacks messages of the server", { checked: differed(false) }],
    [false, "the stream has diverged with equal counts", { checked: diverged }],
    [false, "the stream has changed", { isUnchanged: false }],
    [false, "it has a damaged pack", { intact: { record, isWhole: false } }],
    [false, "it cannot be read", { intact: undefined, checked: undefined }],
    [false, "there is none", { lastEntry: undefined, intact: undefined, checked: undefined }],
    [false, "the stream was restored since", { restores: [sketchRestore()] }],
    [true, "it knows the consumer that is ahead", { ...withFormer, ahead: ["known"] }],
    [false, "a first consumer is ahead", { ahead: ["new"] }],
    [false, "a second consumer is ahead", { ...withFormer, ahead: ["known", "new"] }],
    [false, "it knows that consumer for another cause", { ...withFormer, ahead: ["deleted"] }],
    [true, "only a loss that is over has expired", { ...withLosses, expired: new Set([hour(5)]) }],
    [false, "one of its open losses has expired", { ...withLosses, expired: new Set([hour(4)]) }],
  ];
  for (const [keeps, name, look] of cases) {
    it(`${keeps ? "if" : "not if"} ${name}`, () => assert.equal(entryOf(look) !== undefined, keeps));
  }

  it("with its open losses, in an entry of this run", () => {
    const lastEntry = { ...withLosses.lastEntry, vanishedAt: hour(11), isSafety: true } as const;
    const expected = { ...lastEntry, takenAt: hour(12), vanishedAt: null, compared: round };
    assert.deepEqual(entryOf({ lastEntry }), { ...expected, isSafety: undefined });
    assert.deepEqual(entryOf(withLosses, true), expected);
  });
});

describe("before a stream is read", () => {
  it("RP-83: a running restore postpones it if its state disagrees with its backup, or a loss is open", () => {
    const entries = [undefined, {}, { vanishedAt: hour(11) }, { beforeLosses: [hour(4)] }].map(
      (one) => one && sketchEntry(one),
    );
    const waiting = (disagrees: boolean) => entries.map((lastEntry) => waitsForRestore({ lastEntry, disagrees }));
    assert.deepEqual(waiting(false), [false, false, true, true]);
    assert.deepEqual(waiting(true), [true, true, true, true]);
  });

  it("all of its backup is compared if its state disagrees, or a verification suspects that backup", () => {
    const entries = [undefined, sketchEntry(), sketchEntry({ takenAt: hour(9) })];
    const doubts = (disagrees: boolean) =>
      entries.map((lastEntry) => hasDoubt({ lastEntry, disagrees }, ({ takenAt }) => takenAt === hour(9)));
    assert.deepEqual(doubts(false), [false, false, true]);
    assert.deepEqual(doubts(true), [true, true, true]);
  });

  it("it is asked again after anything that took time", () => {
    const stale = [undefined, unread, confirmed(), diverged].map((checked) => isStale({ checked }));
    assert.deepEqual(stale, [false, false, true, true]);
  });

  it("RP-42: only a backup that the server does not contradict is continued, with its repairs", () => {
    const last = { entry: sketchEntry(), record };
    assert.equal(recordToContinue(last, unread), record);
    assert.equal(recordToContinue(last, confirmed(repaired)), repaired);
    for (const checked of [diverged, differed(true), differed(false), { kind: "unconfirmed" } as const])
      assert.equal(recordToContinue(last, checked), undefined);
  });
});
