import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { requireMoment } from "../../time/moment.ts";
import { checkPeriod } from "./history-options.ts";

const check = (since: string, until: string): void =>
  checkPeriod({ since: requireMoment(since).time, until: requireMoment(until).time });

describe("the period of --since and --until", () => {
  it("suggests the flags for the whole day if both have the same date", () => {
    assert.throws(() => check("2026-12-31", "2026-12-31"), { hint: /--since 2026-12-31 --until 2027-01-01$/ });
    assert.doesNotThrow(() => check("2026-12-31", "2027-01-01"));
  });

  it("suggests swapping reversed times", () => {
    assert.throws(() => check("1d", "2d"), { hint: "Swap the values of --since and --until." });
  });
});
