import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { holdsNothing } from "./contested-name.ts";

const replica = (last_seq: number, subject = "orders"): StreamInfo =>
  ({ config: { name: "ORDERS", subjects: [subject], num_replicas: 3 }, state: { last_seq } }) as unknown as StreamInfo;
const missing = { error: { code: 404, err_code: 10059, description: "stream not found" } };
const offline = { error: { code: 500, err_code: 10118, description: "stream is offline" } };

describe("a stream without a leader", () => {
  it("MG-15: holds nothing if every replica is empty, lacks it, or has only what a restore sent", () => {
    assert.ok(holdsNothing([replica(0), missing, replica(50, "_RELIGHT.RESTORED.orders")], 3));
    assert.ok(holdsNothing([missing], 3));
    assert.ok(holdsNothing([replica(0, "_RELIGHT.RESTORED.orders")], 3));
  });

  it("MG-15: may hold messages if one replica has some, is silent or is offline", () => {
    assert.ok(!holdsNothing([replica(0), replica(0), replica(1)], 3));
    assert.ok(!holdsNothing([replica(0), replica(0)], 1));
    assert.ok(!holdsNothing([replica(0), missing, offline], 3));
    assert.ok(!holdsNothing([], 1));
  });
});
