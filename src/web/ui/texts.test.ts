import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fullTimeText, shortTimeText, tableSpan } from "./texts.ts";

// Times without a zone are in that of the machine, as in a browser.
const time = (text: string): string => new Date(text).toISOString();

describe("texts of the page", () => {
  it("shortens spans, and never makes them look shorter than they are", () => {
    assert.deepEqual([1, 40_000, 181_000, 5 * 3_600_000, 3 * 86_400_000].map(tableSpan), [
      "1 s",
      "40 s",
      "4 min",
      "5 h",
      "3 days",
    ]);
  });

  it("says of a time what tells it apart from now", () => {
    const now = new Date("2026-12-18T15:00:00");
    assert.equal(shortTimeText(time("2026-12-18T04:05:06"), now), "04:05:06");
    assert.equal(shortTimeText(time("2026-01-02T04:05:06"), now), "2 Jan, 04:05");
    assert.equal(shortTimeText(time("2025-12-18T04:05:06"), now), "18 Dec 2025");
    assert.equal(fullTimeText(time("2025-12-18T04:05:06")), "18 Dec 2025, 04:05:06");
  });
});
