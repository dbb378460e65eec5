import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Probe } from "../state/cluster-state.ts";
import { ProbeHistory } from "./probe-history.ts";

/** A probe that was taken so many seconds after noon. */
const at = (seconds: number): Probe =>
  ({ takenAt: new Date(Date.UTC(2026, 0, 1, 12, 0, seconds)).toISOString() }) as Probe;

describe("the probes that a cluster state's earlier probe is taken from", () => {
  it("give the latest one that is old enough, if any", () => {
    const history = new ProbeHistory();
    const earlier = (seconds: number, gapMs?: number): Probe | null => history.clusterState(at(seconds), gapMs).earlier;
    assert.equal(earlier(0), null);
    for (const seconds of [0, 5, 10]) history.add(at(seconds));
    assert.equal(earlier(11), null);
    assert.deepEqual(earlier(12), at(0));
    assert.deepEqual(earlier(17), at(5));
    assert.deepEqual(earlier(12, 2_000), at(10));
  });

  it("are no more than a cluster state can need, and none after they were cleared", () => {
    const history = new ProbeHistory();
    for (const seconds of [0, 5, 10, 20]) history.add(at(seconds));
    assert.deepEqual([history.first, history.last], [at(5), at(20)]);
    history.clear();
    assert.deepEqual([history.first, history.last, history.clusterState(at(60)).earlier], [undefined, undefined, null]);
  });
});
