import assert from "node:assert/strict";
import { it } from "node:test";
import { inStartOrder, startsCluster } from "./test-order.ts";

it("the longest test files start first, and those with clusters are known", () => {
  const unit = "src/formats/sequence-ranges.test.ts";
  const story = "test/stories/killed-restores.test.ts";
  const recovery = "src/cluster/apply/scenarios/lost-meta.test.ts";
  assert.deepEqual(inStartOrder([unit, story, recovery]), [recovery, story, unit]);
  assert.deepEqual([unit, recovery].map(startsCluster), [false, true]);
});
