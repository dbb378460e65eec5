import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planLines } from "../../../test/support/check-plan.ts";
import { remembered, replicated, three } from "../../../test/support/sketch-situation.ts";
import type { ObservedStream } from "../state/cluster-state.ts";

const lines = (stream: ObservedStream, scaledFrom: number | null): readonly string[] =>
  planLines({ servers: three, streams: [stream], memory: [remembered("ORDERS", ["n1"], { scaledFrom })] });

describe("a stream that was scaled down", () => {
  const single = replicated("ORDERS", ["+n1"], "n1");

  it("CP-41: gets back the replicas that it had", () => {
    assert.deepEqual(lines(single, 3), ["scale-up:APP/ORDERS ready"]);
  });

  it("CP-41: gets none if it had no more, has them again, or has no leader", () => {
    assert.deepEqual(lines(single, null), []);
    assert.deepEqual(lines(single, 1), []);
    assert.deepEqual(lines(replicated("ORDERS", ["+n1", "+n2", "+n3"], "n1"), 3), []);
    const unled = lines(replicated("ORDERS", ["+n1"], null), 3);
    assert.ok(!unled.some((line) => line.startsWith("scale-up")), unled.join());
  });
});
