import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { RestoreRecord } from "../restores/restore-records.ts";
import {
  isAlarming,
  type LastBackup,
  lossesIgnoringRestores,
  lossesToCarry,
  lossStatusFinder,
  type Observed,
} from "./loss-status.ts";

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
    assert.deepEqual(lossesToCarry(entry, []), []);
    assert.deepEqual(lossesToCarry({ ...entry, vanishedAt: later, beforeLosses: [second, first] }, []), [
      last,
      second,
      first,
    ]);
  });

  it("include one that only a restore has seen, also if it could not count what is missing", () => {
    assert.deepEqual(lossesToCarry(entry, [partial(1_800)]), [last]);
    assert.deepEqual(lossesToCarry(entry, [partial(null)]), [last]);
    assert.deepEqual(lossesToCarry(entry, [partial(0)]), []);
  });

  it("include a state that was stored after the restore had found its predecessor missing", () => {
    assert.deepEqual(lossesToCarry(entry, [partial(60, second)]), [last]);
    assert.deepEqual(lossesToCarry({ ...entry, beforeLosses: [first] }, [partial(60, second)]), [last, first]);
    assert.deepEqual(lossesToCarry({ ...entry, beforeLosses: [second] }, [partial(60, second)]), [second]);
  });

  it("include the last backup if any comparison misses something of any of its states", () => {
    const compared = [
      { backups: [first], missing: 0 },
      { backups: [second, last], missing: 1 },
    ];
    assert.deepEqual(lossesToCarry(entry, [restore({ compared })]), [last]);
    assert.deepEqual(lossesToCarry({ ...entry, beforeLosses: [first, second] }, [partial(1)]), [last, second, first]);
  });

  it("open again when a stream is created or replaced after the restore that ended them", () => {
    const lost = { ...entry, beforeLosses: [first] };
    const undo = restore({ undoes: [first] });
    assert.deepEqual(lossesToCarry(lost, [undo, restore({})]), []);
    for (const action of ["create", "replace"] as const)
      assert.deepEqual(lossesToCarry(lost, [undo, restore({ action })]), [first]);
  });

  it("include the last backup if the restore has compared a followed state of it", () => {
    assert.deepEqual(lossesToCarry(entry, [partial(1, later)]), [last]);
    const record = { pack: "", offset: 0, length: 0, followed: { chain: "", number: 1, at: last, since: second } };
    assert.deepEqual(lossesToCarry({ ...entry, record }, [partial(1, second)]), [last]);
  });

  it("do not include the last backup for what an older one has more", () => {
    assert.deepEqual(lossesToCarry({ ...entry, beforeLosses: [first] }, [partial(1, first)]), [first]);
  });

  it("end one by one, in the order of the restores", () => {
    const lost = { ...entry, beforeLosses: [first] };
    const rest = restore({ undoes: [last] });
    assert.deepEqual(lossesToCarry(lost, [partial(1), rest]), [first]);
    assert.deepEqual(lossesToCarry(lost, [partial(1), rest, restore({ undoes: [first] })]), []);
    assert.deepEqual(lossesToCarry(entry, [rest, partial(1)]), [last]);
  });

  it("are not changed by a restore of another stream, or to other servers", () => {
    for (const other of [{ stream: "COPY" }, { account: "OTHER" }, { isElsewhere: true }]) {
      assert.deepEqual(lossesToCarry(entry, [{ ...partial(1), ...other }]), []);
      assert.deepEqual(lossesToCarry({ ...entry, vanishedAt: later }, [restore({ undoes: [last], ...other })]), [last]);
    }
  });

  it("do not include a stream in memory that has gone with a restart", () => {
    assert.deepEqual(lossesToCarry({ ...entry, vanishedAt: later, isRestart: true }, [partial(1)]), []);
  });

  it("stay closed where the record of an earlier release has closed them", () => {
    const lost = { ...entry, beforeLosses: [first] };
    assert.deepEqual(lossesToCarry(lost, [restore({ action: "create", undoes: [first] })]), []);
  });
});

describe("the loss status of a stream", () => {
  const statusOf = (backup: LastBackup, restores: RestoreRecord[] = [], observed?: Observed) =>
    lossStatusFinder(restores)(backup, observed);
  const kindsOf = (...args: Parameters<typeof statusOf>) => statusOf(...args).losses.map(({ kind }) => kind);
  const afterwards = "2026-12-18T05:00:00.000Z";
  const deleted = { ...entry, vanishedAt: later };

  it("has a deletion and an earlier loss, each with the backup before it", () => {
    const { isPresent, missingSince, losses } = statusOf({ ...deleted, beforeLosses: [first] });
    assert.deepEqual([isPresent, missingSince], [false, later]);
    assert.deepEqual(
      losses.map(({ kind, backupAt }) => `${kind} ${backupAt}`),
      [`deletion ${last}`, `messages ${first}`],
    );
  });

  it("is present after a restore, and keeps the loss if that restore left data missing", () => {
    const complete = statusOf(deleted, [restore({ at: afterwards, undoes: [last] })]);
    assert.deepEqual([complete.isPresent, complete.missingSince, complete.returnedAt], [true, null, afterwards]);
    assert.deepEqual(complete.losses, []);
    assert.deepEqual(kindsOf(deleted, [{ ...partial(3), at: afterwards }]), ["messages"]);
  });

  it("is not changed by a restore onto other servers, or by one that the last backup has seen", () => {
    for (const other of [{ at: afterwards, isElsewhere: true }, { at: second }]) {
      const restores = [restore({ ...other, undoes: [last] })];
      assert.deepEqual([statusOf(deleted, restores).isPresent, kindsOf(deleted, restores)], [false, ["deletion"]]);
    }
  });

  it("trusts the server, and does not blame a recorded request for a second deletion", () => {
    assert.deepEqual(kindsOf(entry, [], { exists: false }), ["deletion"]);
    const audit = { kind: "delete", at: later, client: {} } as const;
    const record = { backupAt: last, seenAt: later, detectedAt: later, kind: "vanished", text: "", audit } as const;
    const recorded = { ...deleted, losses: [record] };
    assert.equal(statusOf(recorded, [], { exists: false }).losses[0]?.audit, audit);
    const again = statusOf(recorded, [restore({ at: afterwards, undoes: [last] })], { exists: false });
    assert.deepEqual(again.losses, [{ kind: "deletion", backupAt: last }]);
  });

  it("lists the restart of a memory stream as a loss that is not alarming, and that no backup carries", () => {
    const restarted = { ...deleted, isRestart: true, beforeLosses: [first] } as const;
    assert.deepEqual(statusOf(restarted).losses.map(isAlarming), [false, true]);
    assert.deepEqual(lossesIgnoringRestores(restarted), [first]);
    assert.deepEqual(kindsOf(restarted, [restore({ at: afterwards, undoes: [last] })]), ["messages"]);
  });

  it("ends a pinned restart only with a restore of a backup from before it", () => {
    const observed = { restartPin: { takenAt: first, pinnedAt: second } };
    assert.deepEqual(kindsOf(entry, [], observed), ["restart"]);
    assert.deepEqual(kindsOf(entry, [restore({ backups: [last] })], observed), ["restart"]);
    assert.deepEqual(kindsOf(entry, [restore({ backups: [first], returned: 0 })], observed), ["restart"]);
    assert.deepEqual(kindsOf(entry, [restore({ backups: [first, last] })], observed), []);
    assert.deepEqual(kindsOf(entry, [restore({ backups: [] })], observed), []);
  });
});
