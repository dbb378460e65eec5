import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { pendingOne } from "../../../test/support/scripted-steps.ts";
import { story, time } from "../../../test/support/sketch-power-cut.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import type { LedgerStream } from "../state/ledger.ts";
import { type RecordedChanges, withChanges } from "./take-over-changes.ts";

const check = { seq: 400, keptSeq: 300, reused: { seq: 301, time: time(35) } };
const { ledger } = story({ at: 50, lastSeq: 410, lastAt: 45, check });
const orders = { account: "APP", stream: "ORDERS" };

const isOpen = (changes: Partial<RecordedChanges>): boolean =>
  withChanges(ledger, { releases: [], restores: [], backedUp: new Set(["APP/ORDERS"]), ...changes }).streams[0]
    ?.loss !== undefined;

describe("an open loss, and what the repository has recorded", () => {
  it("LG-23: a later restore on these servers ends it", () => {
    const after = { created: time(60), messages: 470, lastSequence: 470, lastTime: time(45) };
    const merge = { ...orders, action: "merge", backups: [], returned: 60, after, undoes: [time(-10)] } as const;
    const cases: readonly [Partial<RestoreRecord>, boolean][] = [
      [{}, false],
      [{ action: "keys" }, false],
      [{ action: "keys", undoes: [] }, true],
      [{ at: time(-5) }, true],
      [{ isElsewhere: true }, true],
      [{ stream: "OTHER" }, true],
    ];
    for (const [change, expected] of cases) {
      const restores = [{ ...merge, at: time(60), isElsewhere: false, ...change }];
      assert.equal(isOpen({ restores }), expected, JSON.stringify(change));
    }
  });

  it("LG-23: so does a release, but not one of an earlier loss", () => {
    const releasedAt = (second: number) => ({ releases: [{ ...orders, until: time(-10), writtenAt: time(second) }] });
    assert.deepEqual([isOpen(releasedAt(60)), isOpen(releasedAt(-5))], [false, true]);
  });
});

describe("the ledger entry of a stream", () => {
  const [entry = assert.fail()] = ledger.streams;
  const lossEnd = entry.loss?.until ?? "";
  const release = { ...orders, until: entry.created ?? "", writtenAt: time(60) };
  const after = { created: time(60), messages: 7, lastSequence: 9, lastTime: time(45) };
  const restore: RestoreRecord = {
    ...orders,
    action: "merge",
    backups: [],
    returned: 1,
    after,
    undoes: [time(-10)],
    at: time(60),
    isElsewhere: false,
  };
  const apply = (changes: Partial<RecordedChanges>, fields: Partial<LedgerStream> = {}) =>
    withChanges(
      { ...ledger, streams: [{ ...entry, ...fields }] },
      { releases: [], restores: [], backedUp: new Set(["APP/ORDERS"]), ...changes },
    ).streams[0];

  it("ignores other accounts, and changes that are not strictly later", () => {
    const releases = [
      { ...release, account: "OTHER" },
      { ...release, writtenAt: lossEnd },
      { ...orders, until: time(0) },
    ];
    const restores: RestoreRecord[] = [
      { ...restore, account: "OTHER" },
      { ...restore, at: entry.countersAt ?? "" },
      { ...restore, action: "keys", at: lossEnd },
    ];
    assert.deepEqual(apply({ releases, restores }), entry);
  });

  it("is left alone while its restore is pending", () => {
    const pending = { owed: pendingOne };
    assert.deepEqual(apply({ releases: [release], restores: [restore] }, pending), { ...entry, ...pending });
  });

  it("is marked as deleted on purpose only if a release covers this stream and left no backup", () => {
    const ofPredecessor = { ...release, until: "2000-01-01T00:00:00Z" };
    assert.equal(apply({ releases: [ofPredecessor, release], backedUp: new Set() })?.goneOnRequestAt, entry.seenAt);
    assert.equal(apply({ releases: [ofPredecessor], backedUp: new Set() })?.goneOnRequestAt, null);
    assert.equal(apply({ releases: [release] })?.goneOnRequestAt, null);
  });

  it("takes its new baseline from an append that has undone a loss before any probe saw it", () => {
    const baselineAfter = (undoes: readonly string[]) =>
      apply({ restores: [{ ...restore, action: "append", undoes }] }, { loss: undefined })?.countersAt;
    assert.deepEqual([baselineAfter([time(-10)]), baselineAfter([])], [restore.at, entry.countersAt]);
  });

  it("takes its new baseline from the last restore", () => {
    const { counters, countersAt, restoredFrom } =
      apply({ restores: [{ ...restore, at: time(55) }, restore] }, { restoredFrom: [time(1)] }) ?? {};
    assert.deepEqual([counters?.lastSeq, countersAt, restoredFrom], [9, time(60), [time(1)]]);
  });
});
