import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { classifyLoss, givenUpByTime } from "./classify-loss.ts";

describe("RP-85: a loss after a restore", () => {
  const whole = { isRead: true, isAfterChosenEnd: false, isPart: false };

  it("is over without a comparison only if its whole backup came back, or an earlier end was chosen", () => {
    assert.equal(classifyLoss(whole), "back");
    assert.equal(classifyLoss({ ...whole, isRead: false }), "compare");
    assert.equal(classifyLoss({ ...whole, isPart: true }), "compare");
    assert.equal(classifyLoss({ ...whole, isAfterChosenEnd: true }), "given-up");
    assert.equal(classifyLoss({ ...whole, isAfterChosenEnd: true, isPart: true }), "compare");
    assert.equal(classifyLoss({ isRead: false, isAfterChosenEnd: true, isPart: false }), "given-up");
    assert.equal(classifyLoss({ isRead: false, isAfterChosenEnd: true, isPart: true }), "compare");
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
