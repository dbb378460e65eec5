import assert from "node:assert/strict";
import { it } from "node:test";
import { systemClock } from "../../system/clock.ts";
import { ClusterObserver } from "./cluster-observer.ts";

it("a cluster state has two probes although the wait between them has ended early", async () => {
  let time = 0;
  const sleep = async (ms: number): Promise<void> => {
    time += Math.max(1, ms - 1);
  };
  const observer = new ClusterObserver(
    { account: undefined, system: undefined },
    { clock: { ...systemClock, now: () => time, sleep } },
  );
  const { earlier, later } = await observer.clusterState(1_500);
  assert.deepEqual(
    [earlier?.takenAt, later.takenAt],
    [0, 1_500].map((ms) => new Date(ms).toISOString()),
  );
});
