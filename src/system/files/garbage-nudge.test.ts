import assert from "node:assert/strict";
import { it } from "node:test";
import { runModule } from "../../../test/support/run-module.ts";

/** Whether an unreachable object is freed after `collectEvery(100)` has counted this many streams. */
const isCollected = (streams: number, liveMebibytes: number): Promise<boolean> =>
  runModule(`
    import { setImmediate as nextTurn } from "node:timers/promises";
    import { collectEvery, collectGarbage } from ${JSON.stringify(import.meta.resolve("./garbage-nudge.ts"))};
    globalThis.live = Array.from({ length: ${liveMebibytes} }, () => new Array(131_072).fill(0.5));
    const garbage = new WeakRef({});
    // A WeakRef keeps its target until this turn ends, so this only resets V8's own schedule.
    collectGarbage();
    await nextTurn();
    const limitHeap = collectEvery(100);
    for (let stream = 0; stream < ${streams}; stream++) limitHeap();
    console.log(garbage.deref() === undefined);
  `);

it("forces a collection after the given number of streams, but only in a large heap", async () => {
  const [due, early, smallHeap] = await Promise.all([isCollected(100, 80), isCollected(99, 80), isCollected(100, 0)]);
  assert.deepEqual({ due, early, smallHeap }, { due: true, early: false, smallHeap: false });
});
