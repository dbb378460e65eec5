import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { story, time } from "../../../test/support/sketch-power-cut.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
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
