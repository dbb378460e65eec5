import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ReplicaInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { backupObstacles } from "./backup-obstacles.ts";

const stream = (...replicas: readonly Partial<ReplicaInfo>[]): StreamInfo => {
  const others = replicas.map((one, index) => ({ name: `n${index + 2}`, current: true, active: 1e6, ...one }));
  const cluster = { name: "C", leader: "n1", replicas: others };
  return { config: { name: "S", num_replicas: 3 }, created: "", state: {}, cluster } as unknown as StreamInfo;
};

describe("what a backup waits for", () => {
  it("is a stream without a leader, and a replica that catches up", () => {
    assert.deepEqual(backupObstacles({ streams: [stream({}, {})], missing: [] }), []);
    assert.deepEqual(backupObstacles({ streams: [], missing: ["S"] }), ["S has no leader"]);
    const behind = stream({}, { current: false, lag: 9_000 });
    assert.deepEqual(backupObstacles({ streams: [behind], missing: [] }), ["S is lagging on n3"]);
  });

  it("is no replica that is offline, or lacks only the last messages of a busy stream", () => {
    const offline = stream({ current: false, offline: true, lag: 9_000 });
    const busy = stream({ current: false, lag: 3 });
    assert.deepEqual(backupObstacles({ streams: [offline, busy], missing: [] }), []);
  });
});
