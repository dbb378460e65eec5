import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { testedCases } from "../../tested-versions.ts";
import type { Cell } from "./cell.ts";
import { compareMessages } from "./judge-cell.ts";
import { playCells } from "./play-cells.ts";

/** One cell for each kind of installation. `npm run soak -- accidents --installation all` plays the others. */
const cells = testedCases<Omit<Cell, "version">>(
  [
    { installation: "accounts", accident: "replacement", via: "cli" },
    { installation: "operator", accident: "key", via: "web" },
    { installation: "leaves", accident: "disk", via: "cli" },
  ],
  { installation: "single", accident: "purge", via: "cli" },
  { installation: "regions", accident: "deletion", via: "cli" },
);

// Most of the time is spent waiting for mirrors to reconnect, so the installations run concurrently.
describe("a recovery next to decoys of the same name", { concurrency: true }, () => {
  for (const cell of cells) {
    it(`changes only its target: ${cell.installation}, ${cell.accident}, ${cell.via}`, async () => {
      const [result] = await playCells([{ ...cell, version: "2.15" }]);
      assert.deepEqual(result?.faults, [], [...(result?.transcript ?? []), ...(result?.faults ?? [])].join("\n"));
    });
  }

  it("is judged by a reader that reports gaps, duplicates and foreign messages", () => {
    const expected = { required: ["a", "b"], optional: ["late"] };
    assert.deepEqual(compareMessages(["a", "late", "b"], expected), []);
    assert.deepEqual(compareMessages(["a"], expected), ["1 missing (b)"]);
    assert.deepEqual(compareMessages(["a", "b", "a"], expected), ["1 duplicated (a)"]);
    assert.deepEqual(compareMessages(["a", "b", "a"], { ...expected, allowsDuplicates: true }), []);
    assert.deepEqual(compareMessages(["a", "b", "decoy"], expected), ["1 unexpected (decoy)"]);
  });
});
