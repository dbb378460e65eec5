import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isRelightError } from "../errors.ts";
import { ambiguousUnit, formatDuration, parseWrittenDuration, requireDuration } from "./duration.ts";

describe("a duration in Go's syntax", () => {
  const durations: readonly [string, number][] = [
    ["5s", 5_000],
    ["1m30s", 90_000],
    ["500ms", 500],
    ["1.5h", 5_400_000],
    [".5s", 500],
    ["2h45m0.5s", 9_900_500],
    ["1500us", 1.5],
    ["1500µs", 1.5],
    ["1000000ns", 1],
    ["2d", 172_800_000],
    ["1w", 604_800_000],
    ["1M", 2_592_000_000],
    ["1y", 31_536_000_000],
    ["0", 0],
    ["-1s", -1_000],
    [" 3s ", 3_000],
  ];
  for (const [text, milliseconds] of durations) {
    it(`reads "${text}" as ${milliseconds} ms`, () => assert.equal(requireDuration(text, "--timeout"), milliseconds));
  }

  for (const text of ["", "5", "s", "5 s", "1s2", "five", "1s-1s", "1e3s", "5sec", "--1s", "∞"]) {
    it(`refuses "${text}" and says where it came from`, () => {
      assert.throws(
        () => requireDuration(text, "$NATS_TIMEOUT"),
        (error) => isRelightError(error, "USAGE") && error.message.startsWith("$NATS_TIMEOUT: "),
      );
    });
  }

  it("is written as Go writes it", () => {
    assert.deepEqual([0, 1, 999, 1_000, 1_500, 60_000, 90_000, 3_600_000, 3_661_001, -500].map(formatDuration), [
      "0s",
      "1ms",
      "999ms",
      "1s",
      "1.5s",
      "1m0s",
      "1m30s",
      "1h0m0s",
      "1h1m1.001s",
      "-500ms",
    ]);
  });
});

describe("a duration as people write it", () => {
  it("has words, or the form of ISO 8601", () => {
    const same = {
      "1h30m": ["90 min", "1 hour 30 minutes", "1 Hour and 30 mins", "1h, 30m", "1.5 hrs", "PT1H30M", "pt90m", "1H30m"],
      "180d": ["6M", "6mo", "6 months", "P6M"],
      "8d5m": ["P1W1DT5M", "1 week 1 day 300 sec"],
    };
    for (const [plain, others] of Object.entries(same)) {
      for (const other of others) assert.equal(parseWrittenDuration(other), requireDuration(plain, ""), other);
    }
    for (const wrong of ["", "5", "P", "PT", "P5H", "1,5 h", "1 5m", "hour", "5 mice", "1h and"]) {
      assert.equal(parseWrittenDuration(wrong), undefined, wrong);
    }
  });

  it("tells where minutes and months can be mixed up", () => {
    assert.deepEqual(
      ["6m", "1y6m", "2m7d", "15M", "1h30M", "1h30m", "5m30s", "6min", "6mo", "5ms", "PT5M"]
        .map((text) => ambiguousUnit(text)?.unit ?? "-")
        .join(""),
      "mmmMM------",
    );
  });
});
