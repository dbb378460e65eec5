import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import * as fc from "fast-check";
import { inTurns } from "./in-parallel.ts";

describe("inTurns", () => {
  it("begins all works in order and within the limit, also if some fail or exceed it", () => {
    const limit = 10;
    const anyWork = fc.record({ weight: fc.integer({ min: 1, max: 14 }), steps: fc.nat(3), fails: fc.boolean() });
    return fc.assert(
      fc.property(fc.array(anyWork), async (works) => {
        const turns = inTurns(limit);
        const order: number[] = [];
        let load = 0;
        let peak = 0;
        const results = works.map(({ weight, steps, fails }, index) =>
          turns(async () => {
            order.push(index);
            load += Math.min(weight, limit);
            peak = Math.max(peak, load);
            for (let step = 0; step <= steps; step++) await nextTurn();
            load -= Math.min(weight, limit);
            if (fails) throw new Error("failed");
          }, weight),
        );
        await Promise.allSettled(results);
        assert.deepEqual(order, [...works.keys()]);
        assert.ok(peak <= limit);
      }),
    );
  });

  it("begins all that fit when a heavy work ends", async () => {
    const turns = inTurns(4);
    let begun = 0;
    const heavy = turns(() => nextTurn(), 4);
    for (let count = 0; count < 3; count++) void turns(() => new Promise(() => begun++), 2);
    await heavy;
    await nextTurn();
    assert.equal(begun, 2);
  });
});
