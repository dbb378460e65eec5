import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { foldedRemarks } from "./many-merges.ts";

describe("warnings of many merges", () => {
  const folded = (remarkOf: (stream: string) => string | { text: string; code: string }): readonly string[] =>
    foldedRemarks(["A", "B"].map((stream) => [stream, [remarkOf(stream)], {}]));

  it("prints a shared warning once, with the streams that it applies to", () => {
    assert.deepEqual(
      folded(() => "restart the watchers"),
      ["A and B: restart the watchers"],
    );
  });

  it("does not attribute the numbers of one stream to another", () => {
    const lines = folded((stream) => ({ code: "gone", text: `skipping ${stream === "A" ? 2 : 3} messages` }));
    assert.deepEqual(lines, ["A: skipping 2 messages (similar for B)"]);
  });

  it("hides no warning that only looks like another", () => {
    assert.equal(folded((stream) => `consumer "${stream}" will be deleted`).length, 2);
  });
});
