import assert from "node:assert/strict";
import { it } from "node:test";
import { runModule } from "../../test/support/run-module.ts";

const mebibyte = 1024 * 1024;

/**
 * Objects that survive a minor collection make V8 grow its young space, unless it learns to allocate them in the old
 * space (pretenuring). The pauses let timers run.
 */
const youngSpaceAfterWork = (setup: string): Promise<number> =>
  runModule(`
    import { setTimeout as sleep } from "node:timers/promises";
    import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
    import * as heap from ${JSON.stringify(import.meta.resolve("./keep-heap-small.ts"))};
    setFlagsFromString("--no-allocation-site-pretenuring");
    ${setup}
    const survivors = [];
    for (let round = 0; round < 60; round++) {
      survivors.push(Array.from({ length: 40_000 }, (_, index) => ({ round, index })));
      await sleep(25);
    }
    console.log(getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space").space_size);
  `);

it("limits V8's young space to a small or a moderate size", async () => {
  const [small, moderate, unlimited] = await Promise.all([
    youngSpaceAfterWork("heap.keepHeapSmall();"),
    youngSpaceAfterWork("heap.keepHeapModerate();"),
    youngSpaceAfterWork(""),
  ]);
  assert.ok(unlimited > 16 * mebibyte, `the workload is too small: ${unlimited} bytes without a limit`);
  assert.ok(moderate <= 16 * mebibyte, `moderate: ${moderate} bytes`);
  assert.ok(small < moderate, `small: ${small} bytes, moderate: ${moderate} bytes`);
});
