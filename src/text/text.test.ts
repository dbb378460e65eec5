import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { foldByCause, groupDigits } from "./text.ts";

describe("groupDigits", () => {
  it("does as English does", () => {
    for (const integer of [0, 7, 999, 1_000, 12_345, 999_999, 1_000_000, 9_007_199_254_740_991, -1, -999, -1_234_567]) {
      assert.equal(groupDigits(integer), integer.toLocaleString("en"));
    }
  });
});

describe("foldByCause", () => {
  it("lets one fault stand for many with its cause, and keeps a few and those without a cause", () => {
    const faults = ["b1", "a1", "?1", "a2", "b2", "?2", "a3", "?3", "b3", "a4", "?4"];
    const folded = foldByCause(faults, ([cause]) => (cause === "?" ? undefined : cause));
    assert.deepEqual(
      folded.map(({ fault, same }) => [fault, ...same].join("+")),
      ["b1", "a1+a2+a3+a4", "?1", "b2", "?2", "?3", "b3", "?4"],
    );
  });
});
