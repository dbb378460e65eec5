import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isRelightError } from "../../errors.ts";
import { compareClocks } from "./clocks.ts";

describe("compareClocks", () => {
  const reading = (of: string, time: number) => ({ of, time, before: 100_000, after: 108_000 });

  it("does not take a slow answer for a wrong clock", () => {
    compareClocks([reading("one", 98_500), reading("two", 104_000), reading("three", 109_500)]);
  });

  it("names the clocks that are wrong", () => {
    assert.throws(
      () => compareClocks([reading("one", 104_000), reading("two", 90_000), reading("three", 408_000)]),
      (error) =>
        isRelightError(error, "CLOCKS_DIFFER") && /two is 10 s behind, and three is 300 s ahead/.test(error.message),
    );
  });
});
