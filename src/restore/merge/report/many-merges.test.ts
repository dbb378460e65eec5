import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { foldedRemarks } from "./many-merges.ts";

describe("warnings of many merges", () => {
  it("prints a shared warning once, with the streams that it applies to", () => {
    const remarks = ["A", "B"].map((stream) => ({ stream, text: "restart the watchers" }));
    assert.deepEqual(foldedRemarks(remarks), ["A and B: restart the watchers"]);
  });

  it("does not attribute the numbers of one stream to another", () => {
    const remarks = ["A", "B"].map((stream, index) => ({ stream, text: `skipping ${index + 2} messages` }));
    assert.deepEqual(foldedRemarks(remarks), ["A: skipping 2 messages (similar for B)"]);
  });
});
