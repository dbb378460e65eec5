import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { wildcardMatcher } from "./wildcard.ts";

describe("a wildcard", () => {
  it("matches whole names, and treats only the star as special", () => {
    const names = ["a", "aa", "a.a", "a\u2028a", "ab"];
    assert.deepEqual(names.filter(wildcardMatcher("a*a")), ["aa", "a.a", "a\u2028a"]);
    assert.deepEqual(names.filter(wildcardMatcher("a.*")), ["a.a"]);
    assert.deepEqual(names.filter(wildcardMatcher("a")), ["a"]);
  });

  it("finishes where backtracking would take years", () => {
    assert.equal(wildcardMatcher(`${"*a".repeat(20)}*b`)("a".repeat(255)), false);
  });
});
