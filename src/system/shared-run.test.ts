import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { sharedRun } from "./shared-run.ts";

it("callers share a reading only if it begins after their calls, also after one that has failed", async () => {
  const readings: PromiseWithResolvers<string>[] = [];
  const read = sharedRun(() => {
    const reading = Promise.withResolvers<string>();
    readings.push(reading);
    return reading.promise;
  });
  const first = read();
  await turn();
  const later = [read(), read()];
  await turn();
  assert.equal(readings.length, 1);
  readings[0]?.reject(new Error("broken"));
  await assert.rejects(first, /broken/);
  await turn();
  readings[1]?.resolve("second");
  assert.deepEqual([await Promise.all(later), readings.length], [["second", "second"], 2]);
});
