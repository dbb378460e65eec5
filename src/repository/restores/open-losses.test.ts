import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { openLosses } from "./open-losses.ts";
import type { RestoreRecord } from "./restore-records.ts";

const [first, second, last, later] = ["01", "02", "03", "04"].map((hour) => `2026-12-18T${hour}:00:00.000Z`) as [
  string,
  string,
  string,
  string,
];
const entry = { account: "APP", stream: "S", takenAt: last, vanishedAt: null };
const after = { created: first, messages: 1, lastSequence: 1, lastTime: first };

const restore = (fields: Partial<RestoreRecord>): RestoreRecord => ({
  account: "APP",
  stream: "S",
  action: "merge",
  backups: [],
  returned: 1,
  after,
  at: later,
  undoes: [],
  isElsewhere: false,
  ...fields,
});
const partial = (missing: number | null, backup = last): RestoreRecord =>
  restore({ action: "create", compared: [{ backups: [backup], missing }] });

describe("RP-85: the open losses of a stream", () => {
  it("are those that backups have found, newest first", () => {
    assert.deepEqual(openLosses(entry, []), []);
    assert.deepEqual(openLosses({ ...entry, vanishedAt: later, beforeLosses: [second, first] }, []), [
      last,
      second,
      first,
    ]);
  });

  it("include one that only a restore has seen, also if it could not count what is missing", () => {
    assert.deepEqual(openLosses(entry, [partial(1_800)]), [last]);
    assert.deepEqual(openLosses(entry, [partial(null)]), [last]);
    assert.deepEqual(openLosses(entry, [partial(0)]), []);
  });

  it("include the last backup if any comparison misses something of any of its states", () => {
    const compared = [
      { backups: [first], missing: 0 },
      { backups: [second, last], missing: 1 },
    ];
    assert.deepEqual(openLosses(entry, [restore({ compared })]), [last]);
    assert.deepEqual(openLosses({ ...entry, beforeLosses: [first, second] }, [partial(1)]), [last, second, first]);
  });

  it("open again when a stream is created or replaced after the restore that ended them", () => {
    const lost = { ...entry, beforeLosses: [first] };
    const undo = restore({ undoes: [first] });
    assert.deepEqual(openLosses(lost, [undo, restore({})]), []);
    for (const action of ["create", "replace"] as const)
      assert.deepEqual(openLosses(lost, [undo, restore({ action })]), [first]);
  });

  it("include the last backup if the restore has compared a followed state of it", () => {
    assert.deepEqual(openLosses(entry, [partial(1, later)]), [last]);
    const record = { pack: "", offset: 0, length: 0, followed: { chain: "", number: 1, at: last, since: second } };
    assert.deepEqual(openLosses({ ...entry, record }, [partial(1, second)]), [last]);
  });

  it("do not include the last backup for what an older one has more", () => {
    assert.deepEqual(openLosses({ ...entry, beforeLosses: [first] }, [partial(1, first)]), [first]);
  });

  it("end one by one, in the order of the restores", () => {
    const lost = { ...entry, beforeLosses: [first] };
    const rest = restore({ undoes: [last] });
    assert.deepEqual(openLosses(lost, [partial(1), rest]), [first]);
    assert.deepEqual(openLosses(lost, [partial(1), rest, restore({ undoes: [first] })]), []);
    assert.deepEqual(openLosses(entry, [rest, partial(1)]), [last]);
  });

  it("are not changed by a restore of another stream, or to other servers", () => {
    for (const other of [{ stream: "COPY" }, { account: "OTHER" }, { isElsewhere: true }]) {
      assert.deepEqual(openLosses(entry, [{ ...partial(1), ...other }]), []);
      assert.deepEqual(openLosses({ ...entry, vanishedAt: later }, [restore({ undoes: [last], ...other })]), [last]);
    }
  });

  it("do not include a stream in memory that has gone with a restart", () => {
    assert.deepEqual(openLosses({ ...entry, vanishedAt: later, isRestart: true }, [partial(1)]), []);
  });

  it("stay closed where the record of an earlier release has closed them", () => {
    const lost = { ...entry, beforeLosses: [first] };
    assert.deepEqual(openLosses(lost, [restore({ action: "create", undoes: [first] })]), []);
  });
});
