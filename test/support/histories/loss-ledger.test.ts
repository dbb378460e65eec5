import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Absence, judgeLosses, LossLedger, type OnServer } from "./loss-ledger.ts";

/** A ledger of messages of 100 bytes, one a second. Message 1 has the first subject. */
function scene(kind: "plain" | "bucket", subjects: string) {
  const ledger = new LossLedger(kind);
  const subjectOf = (id: number): string => subjects[id - 1] as string;
  const write = (...ids: number[]): void => {
    for (const id of ids) ledger.wrote(subjectOf(id), { id, subject: subjectOf(id), bytes: 100, at: id * 1_000 });
  };
  const see = (ids: number[], why: Absence, limits: OnServer["limits"] = {}): void =>
    ledger.saw({ messages: ids.map((id) => ({ id, subject: subjectOf(id) })), limits, at: 10_000 }, why);
  const backUp = (...ids: number[]): number => {
    write(...ids.filter((id) => !ledger.present.includes(id)));
    see(ids, "removed");
    return ledger.backedUp();
  };
  return { ledger, write, see, backUp };
}

describe("the ledger of losses", () => {
  it("misses what a backup had and an accident took, until it is back or released", () => {
    const { ledger, write, see, backUp } = scene("plain", "aaaaa");
    backUp(1, 2, 3, 4);
    write(5);
    see([1, 2, 3, 5], "removed");
    see([], "lost");
    assert.deepEqual(ledger.missing, [1, 2, 3]);
    see([2], "lost");
    assert.deepEqual(ledger.missing, [1, 3]);
    ledger.released();
    assert.deepEqual(ledger.missing, []);
    see([1, 2], "lost");
    see([2], "lost");
    assert.deepEqual(ledger.missing, [1]);
  });

  it("gives up only what is newer than a chosen backup", () => {
    const { ledger, see, backUp } = scene("plain", "aaaa");
    backUp(1, 2);
    see([2], "lost");
    const chosen = backUp(2, 3);
    backUp(2, 3, 4);
    see([], "lost");
    ledger.chose(chosen);
    assert.deepEqual(ledger.missing, [1, 2, 3]);
  });

  it("excuses the oldest messages beyond a limit", () => {
    for (const limits of [{ max_msgs: 3 }, { max_bytes: 399 }, { max_age: 8e9 }]) {
      const { ledger, see, backUp } = scene("plain", "aaaa");
      backUp(1, 2, 3, 4);
      see([4], "lost", limits);
      assert.deepEqual(ledger.missing, [2, 3], JSON.stringify(limits));
      see([4], "removed", { max_msgs: -1 });
      assert.deepEqual(ledger.missing, [2, 3]);
      ledger.wantedBack([1, 4]);
      assert.deepEqual(ledger.missing, [1, 2, 3]);
    }
  });

  it("excuses a key that was written again, and only in a bucket", () => {
    for (const [kind, missing] of [
      ["bucket", [2]],
      ["plain", [1, 2, 3]],
    ] as const) {
      const { ledger, write, see, backUp } = scene(kind, "aabb");
      backUp(1, 2, 3);
      see([], "lost");
      write(4);
      assert.deepEqual(ledger.missing, missing);
    }
  });
});

describe("the judge of losses", () => {
  const loss = (backup: string, ...ids: number[]) => ({ backup, restored: new Set(ids) });

  it("wants an open loss that restores each missing message", () => {
    const missing = [1, 2, 3];
    assert.match(judgeLosses({ missing, open: [] }).join(), /no loss is open \(3\): 1 2 3$/);
    assert.match(judgeLosses({ missing, open: [loss("T1", 1, 3)] }).join(), /no open loss restores them \(1\): 2$/);
    assert.deepEqual(judgeLosses({ missing, open: [loss("T2", 2), loss("T1", 1, 3)] }), []);
  });

  it("allows only older losses after a complete repair", () => {
    const open = [loss("T2", 2), loss("T1", 1)];
    const mayStayOpen = ["T1"];
    assert.match(judgeLosses({ missing: [1], open, mayStayOpen }).join(), /^false alarm: the loss after T2 [^:]*$/);
    assert.match(judgeLosses({ missing: [1, 2], open, mayStayOpen }).join(), /T2 should be over, but 1 of/);
    assert.deepEqual(judgeLosses({ missing: [1], open: open.slice(1), mayStayOpen }), []);
    assert.deepEqual(judgeLosses({ missing: [], open: [], mayStayOpen: [] }), []);
  });
});
