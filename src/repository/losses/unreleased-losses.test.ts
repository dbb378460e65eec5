import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { entryOf, hoursAgo } from "../../../test/support/plain-catalogue.ts";
import type { RestoreRecord } from "../restores/restore-records.ts";
import { unreleasedLosses } from "./unreleased-losses.ts";

const stream = { account: "APP", stream: "ORDERS" };
const lost = entryOf("ORDERS", 3, { beforeLosses: [hoursAgo(5), hoursAgo(7)] });
const gone = { ...lost, vanishedAt: hoursAgo(2) };

const restore = (age: number, fields: Partial<RestoreRecord> = {}): RestoreRecord => ({
  ...stream,
  action: "merge",
  backups: [],
  returned: 1,
  after: { created: hoursAgo(9), messages: 1, lastSequence: 1, lastTime: hoursAgo(9) },
  at: hoursAgo(age),
  undoes: [],
  isElsewhere: false,
  ...fields,
});

describe("RP-54: the losses that are not released", () => {
  it("are listed for each stream that has any, newest first", () => {
    assert.deepEqual(unreleasedLosses([entryOf("WHOLE", 3), lost, { ...gone, stream: "BILLS" }]), [
      { ...stream, isGone: false, backups: [5, 7].map(hoursAgo) },
      { ...stream, stream: "BILLS", isGone: true, backups: [3, 5, 7].map(hoursAgo) },
    ]);
  });

  it("end by a restore since the last backup, and by no earlier one", () => {
    const undoes = [hoursAgo(5)];
    assert.deepEqual(unreleasedLosses([lost], [restore(2, { undoes })])[0]?.backups, [hoursAgo(7)]);
    assert.deepEqual(unreleasedLosses([lost], [restore(4, { undoes })])[0]?.backups, lost.beforeLosses);
  });

  it("call a stream gone until a restore brings it back to these servers, but not after a restart", () => {
    const isGone = (...restores: RestoreRecord[]) => unreleasedLosses([gone], restores)[0]?.isGone;
    assert.equal(isGone(restore(1)), false);
    for (const other of [restore(4), restore(1, { isElsewhere: true }), restore(1, { stream: "BILLS" })])
      assert.equal(isGone(other), true);
    assert.equal(unreleasedLosses([{ ...gone, isRestart: true }])[0]?.isGone, false);
  });

  it("TL-4: name the tails of their own backups, while the stream exists", () => {
    const tailFrom = (age: number, firstSequence: number, fields: Partial<RestoreRecord> = {}): RestoreRecord => {
      const tail = { firstSequence, lastTime: hoursAgo(age) };
      return restore(4, { compared: [{ backups: [hoursAgo(age)], missing: 1, isPart: true, tail }], ...fields });
    };
    const restores = [tailFrom(7, 70), tailFrom(8, 80), tailFrom(5, 50, { account: "OTHER" })];
    const [ofLost, ofGone] = [lost, gone].map((entry) => unreleasedLosses([entry], restores)[0]?.tails);
    assert.deepEqual(
      ofLost?.map(({ firstSequence }) => firstSequence),
      [70],
    );
    assert.equal(ofGone, undefined);
  });
});
