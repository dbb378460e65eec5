import assert from "node:assert/strict";
import { it } from "node:test";
import fc from "fast-check";
import { testSeed } from "../../test/support/tested-versions.ts";
import { blockBytes, maxFill } from "../formats/archive/v1-writer.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import type { Segment } from "../repository/snapshots/stream-record.ts";
import { mostBlockBytes, planBlocks } from "./plan-blocks.ts";

const segmentsOf = (sizes: readonly number[]): Segment[] =>
  sizes.map((bytes, index) => ({ first: 5_000 * index + 1, last: 5_000 * (index + 1), bytes }) as Segment);

it("plans blocks that have the first messages without a hole, and never the last one", () => {
  const sizes = fc.array(fc.integer({ min: 1, max: 6e6 }), { minLength: 1, maxLength: 30 });
  const gaps = fc.array(fc.tuple(fc.nat(150_000), fc.nat(12_000)), { maxLength: 5 });
  const property = fc.property(sizes, gaps, (bytes, deleted) => {
    const all = deleted.reduce(
      (rest, [first, more]) => rest.difference(SequenceRanges.from([[first, first + more]])),
      SequenceRanges.from([[1, 5_000 * bytes.length]]),
    );
    let planned = new SequenceRanges();
    for (const [index, block] of planBlocks(segmentsOf(bytes), all).entries()) {
      assert.equal(block.number, index + 1);
      assert.ok(block.bytes <= (block.segments.length > 1 ? blockBytes : mostBlockBytes));
      for (const [place, { live }] of block.segments.entries()) {
        assert.ok(live.first > planned.last && (place === 0 || live.first - planned.last - 1 <= maxFill));
        planned = planned.union(live);
      }
    }
    assert.ok(planned.equals(all.upTo(planned.last)) && !planned.has(all.last));
  });
  fc.assert(property, { seed: testSeed, numRuns: 300 });
});

it("stops before a segment that is mostly gaps, or is huge", () => {
  const counts = (sizes: readonly number[], ...runs: [number, number][]): number[] =>
    planBlocks(segmentsOf(sizes), SequenceRanges.from(runs)).map(({ segments }) => segments.length);
  assert.deepEqual(counts([3e6, 3e6, 3e6, 3e6], [1, 20_000]), [2, 1]);
  assert.deepEqual(counts([3e6, 3e6, 3e6, 3e6], [1, 5_001], [10_000, 20_000]), [1]);
  assert.deepEqual(counts([3e6, 3e7, 3e6, 3e6], [1, 20_000]), [1]);
});
