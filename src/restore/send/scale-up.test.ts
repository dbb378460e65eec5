import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hasReplicas } from "./scale-up.ts";

const stream = { name: "ORDERS", num_replicas: 3 };
const consumer = (num_replicas: number, leader: string, ...others: readonly string[]) => ({
  config: { num_replicas },
  cluster: { leader, replicas: others.map((name) => ({ name, current: false, active: 0 })) },
});

describe("a consumer of a stream that gets its replicas", () => {
  it("MG-21: has its own when its leader lists as many as it or the stream asks for", () => {
    assert.ok(hasReplicas(consumer(0, "n1", "n2", "n3"), stream));
    assert.ok(hasReplicas(consumer(1, "n1"), stream));
  });

  it("MG-21: lacks them while it still runs alone, has not started, or elects a leader", () => {
    assert.ok(!hasReplicas(consumer(0, "n1"), stream));
    assert.ok(!hasReplicas({ config: { num_replicas: 1 } }, stream));
    assert.ok(!hasReplicas(consumer(3, "", "n1", "n2", "n3"), stream));
  });
});
