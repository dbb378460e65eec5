import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isLeaderResponse } from "./leader-response.ts";

const group = (leader: string, ...others: readonly string[]) => ({
  cluster: { leader, replicas: others.map((name) => ({ name, current: true, active: 1 })) },
});

describe("an answer about a stream", () => {
  it("is the leader's if it comes from a single server, or lists only the followers", () => {
    assert.deepEqual([{}, group("n1"), group("n1", "n2", "n3")].map(isLeaderResponse), [true, true, true]);
  });

  it("is not the leader's if it names none, or lists it among the others", () => {
    assert.deepEqual([group("", "n1", "n2", "n3"), group("n1", "n1", "n3")].map(isLeaderResponse), [false, false]);
  });
});
