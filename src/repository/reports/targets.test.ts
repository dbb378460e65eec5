import assert from "node:assert/strict";
import { it } from "node:test";
import { streamMatcher, type Targets, targetFinder } from "./targets.ts";

const fitting = ["A/ORDERS", "ORD*", "A/*", "*/ORDERS", "A*/ORDERS"];

it("a pattern fits with or without an account, which may be empty or hold a slash", () => {
  const all = [...fitting, "B/*", "A/B/*", "/ORDERS", "A"];
  const fits = (account: string) => all.filter((one) => streamMatcher([one])({ account, stream: "ORDERS" }));
  assert.deepEqual(fits("A"), fitting);
  assert.deepEqual(fits("A/B"), ["ORD*", "A/*", "*/ORDERS", "A*/ORDERS", "A/B/*"]);
  assert.deepEqual(fits(""), ["ORD*", "*/ORDERS", "/ORDERS"]);
});

it("the last exception that fits counts, whether it names the account or not", () => {
  for (const last of fitting) {
    const exceptions = [...fitting, last, "B/*"].map((match, index) => ({ match, loseAtMostMs: index }));
    const targetOf = targetFinder({ loseAtMostMs: 99, exceptions } as unknown as Targets);
    assert.equal(targetOf({ account: "A", stream: "ORDERS" }).loseAtMostMs, fitting.length);
    assert.equal(targetOf({ account: "C", stream: "X" }).loseAtMostMs, 99);
  }
});

it("a wildcard also matches the line separators that the server allows in a name", () => {
  for (const pattern of ["*", "A/*", "*/OR*"])
    assert.ok(streamMatcher([pattern])({ account: "A", stream: "OR\u2028DERS\u2029" }), pattern);
});
