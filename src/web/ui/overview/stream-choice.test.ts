import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { streamRow } from "../../../../test/support/page/page-documents.ts";
import { choiceIn, filterAndSortStreams } from "./stream-choice.ts";

const rows = [
  streamRow("AUDIT", { lossMs: 1_000, provenAt: "2026-12-18T03:10:00Z" }),
  streamRow("CARTS", { lossMs: 9_000, provenAt: null, state: "late", note: "takes too long to restore" }),
  streamRow("ORDERS", { lossMs: 5_000, provenAt: "2026-12-17T03:10:00Z", state: "wrong" }),
];
const chosen = (query: string): readonly string[] =>
  filterAndSortStreams(rows, choiceIn(new URLSearchParams(query))).map(({ stream }) => stream);

describe("the choice of streams", () => {
  it("begins with the worst", () => {
    assert.deepEqual(chosen(""), ["ORDERS", "CARTS", "AUDIT"]);
  });

  it("sorts by a column, what deserves a look first, or the other way", () => {
    assert.deepEqual(chosen("sort=loss"), ["CARTS", "ORDERS", "AUDIT"]);
    assert.deepEqual(chosen("sort=-loss"), ["AUDIT", "ORDERS", "CARTS"]);
    assert.deepEqual(chosen("sort=proven"), ["CARTS", "ORDERS", "AUDIT"]);
  });

  it("finds names and what is unexpected, in any case", () => {
    assert.deepEqual(chosen("find=app/ord"), ["ORDERS"]);
    assert.deepEqual(chosen("find=too+LONG"), ["CARTS"]);
    assert.deepEqual(chosen("find=.*"), []);
  });

  it("takes no unknown orders and states from an address", () => {
    assert.deepEqual(chosen("sort=toString&state=none"), ["ORDERS", "CARTS", "AUDIT"]);
    assert.deepEqual(chosen("state=safe"), ["AUDIT"]);
  });
});
