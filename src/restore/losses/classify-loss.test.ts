import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { classifyLoss, givenUpByTime } from "./classify-loss.ts";

describe("RP-85: a loss after a restore", () => {
  const whole = { isCounted: true, leftCount: 0, isAfterChosenEnd: false, isPart: false };

  it("is over only if the counts show that its whole backup came back, or an earlier end was chosen", () => {
    assert.equal(classifyLoss(whole), "back");
    assert.equal(classifyLoss({ ...whole, leftCount: 1 }), "incomplete");
    assert.equal(classifyLoss({ ...whole, isCounted: false }), "compare");
    assert.equal(classifyLoss({ ...whole, isPart: true }), "compare");
    for (const isCounted of [true, false]) {
      assert.equal(classifyLoss({ ...whole, isCounted, isAfterChosenEnd: true }), "given-up");
      assert.equal(classifyLoss({ ...whole, isCounted, isAfterChosenEnd: true, isPart: true }), "compare");
    }
  });

  const losses = ["30", "20", "10"].map((backup) => ({ backup, isRead: false }));

  it("is given up by a stream that goes back to before it, and never without a chosen time", () => {
    assert.deepEqual(givenUpByTime({ losses, chosenAt: "15", goesBack: true }), ["20", "30"]);
    assert.deepEqual(givenUpByTime({ losses, chosenAt: "30", goesBack: true }), []);
    assert.deepEqual(givenUpByTime({ losses, chosenAt: undefined, goesBack: true }), []);
  });

  it("is not given up if the restore has read its backup", () => {
    const oneRead = losses.map((one) => ({ ...one, isRead: one.backup === "20" }));
    assert.deepEqual(givenUpByTime({ losses: oneRead, chosenAt: "15", goesBack: true }), ["30"]);
  });

  it("is given up by a merge only if that merge is about this loss", () => {
    assert.deepEqual(givenUpByTime({ losses, chosenAt: "15", goesBack: false }), ["20"]);
    const oldestRead = losses.map((one) => ({ ...one, isRead: one.backup === "10" }));
    assert.deepEqual(givenUpByTime({ losses: oldestRead, chosenAt: "10", goesBack: false }), []);
    const afterClosedLoss = [{ backup: "30", isRead: false, previousAt: "21" }];
    assert.deepEqual(givenUpByTime({ losses: afterClosedLoss, chosenAt: "20", goesBack: false }), []);
    assert.deepEqual(givenUpByTime({ losses: afterClosedLoss, chosenAt: "25", goesBack: false }), ["30"]);
  });
});
