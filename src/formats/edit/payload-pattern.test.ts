import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { RE2JS } from "re2js";
import { awkwardPayloads, goMatches } from "../../../test/support/payload-patterns.ts";
import { boundedExpression } from "./bounded-expression.ts";
import { keepsPayload } from "./message-filter.ts";
import { compilePayloadPattern } from "./payload-pattern.ts";

function matchingIndexes(source: string, payloads: readonly Uint8Array[]): number[] {
  const select = { payloads: [compilePayloadPattern(source)] };
  return payloads.flatMap((payload, index) => (keepsPayload(select, payload) ? [index] : []));
}

describe("a payload pattern", () => {
  it("matches what it matches in Go", () => {
    for (const [source, indexes] of goMatches) {
      assert.deepEqual(matchingIndexes(source, awkwardPayloads), indexes, source);
      assert.ok(compilePayloadPattern(source).isLinear, source);
    }
  });

  it("is a JavaScript expression if Go rejects it", () => {
    const payloads = ["abab", "ab", "AB\nc"].map((text) => Buffer.from(text));
    for (const [source, indexes] of [
      ["(ab)\\1", [0]],
      ["^a(?!ba)", [1]],
      ["(?is)(?<=b).c", [2]],
      ["\\u0041", [2]],
    ] as const) {
      assert.deepEqual(matchingIndexes(source, payloads), indexes, source);
      assert.equal(compilePayloadPattern(source).isLinear, false);
    }
    assert.throws(() => compilePayloadPattern("("), { code: "USAGE" });
  });

  it("finishes where backtracking would take years", () => {
    const payloads = [Buffer.from(`needle${"x".repeat(200_000)}!`)];
    for (const source of ["(x+)+$", ".*.*.*\\d", "x*x*x*\\d", `${"(x|x)".repeat(60)}\\d`, `${"x?".repeat(60)}\\d`])
      assert.deepEqual(matchingIndexes(source, payloads), [], source);
  });
});

describe("the fast path for simple patterns", () => {
  it("takes ordinary patterns at any length, and one open repetition only in short payloads", () => {
    for (const source of ["needle", "(?i)refund", "[0-9a-f]{32}", '"id":\\d+', "^(paid|sent)\\b", "a.b", "[^ -~]"])
      assert.equal(boundedExpression(source)?.maxLength, Number.POSITIVE_INFINITY, source);
    assert.equal(boundedExpression("\\d+x")?.maxLength, 1024);
    for (const source of [".*x", "[^a]+x", "a+b+c", "(ab)+", "a{0,999}b{0,999}c"])
      assert.equal(boundedExpression(source), undefined, source);
  });

  it("matches what RE2 matches", () => {
    const atom = fc.constantFrom(
      ...String.raw`a b k S é 😀 - / " . \. \- \" \_ \\ \d \w \s \n \r \xff [a-c] [^a] [^k] [\s-] [^\w] [^\s\d] [\--a] [+-] [a\]] [.] [\\s] [é-😀]`.split(
        " ",
      ),
    );
    const repeated = fc.tuple(atom, fc.constantFrom("", "", "", "?", "*", "+", "+?", "{2}", "{0,2}", "{2,}", "{02}"));
    const part = fc.oneof(
      { weight: 4, arbitrary: repeated.map((parts) => parts.join("")) },
      fc.constantFrom("^", "$", "\\b", "|", "(a|b)", "(?:.|)", "()"),
    );
    const source = fc.tuple(fc.constantFrom("", "(?i)", "(?s)"), fc.array(part, { minLength: 1, maxLength: 3 }));
    const texts = [...'abKsSſéÉÿ😀-/"._\\1]+ \n\r\v\u00a0\u212a', "aa", "ab", "a1", "a-b", "aſ"].map((text) =>
      Buffer.from(text),
    );
    const payloads = [...awkwardPayloads, ...texts];
    const property = fc.property(source, ([flags, parts]) => {
      const pattern = flags + parts.join("");
      const re2 = RE2JS.compile(pattern);
      const expected = payloads.flatMap((payload, index) => (re2.test(payload) ? [index] : []));
      assert.deepEqual(matchingIndexes(pattern, payloads), expected);
    });
    fc.assert(property, { seed: 127, numRuns: 1000 });
  });
});
