import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchClusterState, sketchProbe, sketchStream } from "../../../test/support/sketch-cluster.ts";
import type { ObservedStream, StreamCounters } from "../state/cluster-state.ts";
import { compareCounters } from "./compare-counters.ts";
import { type VerifiedStream, withoutContent } from "./verified-stream.ts";

const reason = "a work queue does not allow another consumer";
const three = ["n1", "n2", "n3"];

/** The counters of a work queue with three replicas that end at these sequences. */
function counted(...ends: readonly number[]): VerifiedStream {
  const replicas = three.map((server, index) => {
    const lastSeq = ends[index] ?? 50;
    const state: StreamCounters = { messages: lastSeq, bytes: 100 * lastSeq, firstSeq: 1, lastSeq, deleted: 0 };
    return { server, state, lost: 0, leader: "n1" };
  });
  const stream: ObservedStream = sketchStream(
    "QUEUE",
    { peers: ["+n1", "+n2", "+n3"], leader: "n1" },
    { replicas, state: replicas[0]?.state ?? assert.fail() },
  );
  return compareCounters(sketchClusterState(sketchProbe(three, [stream])), stream);
}

describe("a stream whose content cannot be read", () => {
  it("CV-06: is not proven by equal counters, which are reported with the reason", () => {
    const queue = withoutContent(counted(), reason);
    assert.equal(queue.verdict, "unproven");
    assert.equal(
      queue.reason,
      "counters match on all replicas, but the messages were not read: a work queue does not allow another consumer",
    );
    assert.deepEqual(
      queue.replicas.map(({ verdict, read }) => [verdict, read]),
      three.map(() => ["unproven", null]),
    );
  });

  it("CV-06: is damaged if its counters say so, and the report still says that its content was not read", () => {
    const queue = withoutContent(counted(50, 50, 60), reason);
    assert.equal(queue.verdict, "damaged");
    assert.match(
      queue.reason,
      /^n3 is at sequence 60, ahead of leader n1 at 50; the messages were not read: a work queue/,
    );
    assert.deepEqual(
      queue.replicas.map(({ verdict }) => verdict),
      ["unproven", "unproven", "damaged"],
    );
  });
});
