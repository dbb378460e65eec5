import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { apiError } from "../../jetstream/api-error.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { holdsNothing } from "./contested-name.ts";

const replica = (last_seq: number, subject = "orders", num_replicas = 3): StreamInfo =>
  ({ config: { name: "ORDERS", subjects: [subject], num_replicas }, state: { last_seq } }) as unknown as StreamInfo;
const refusal = (err_code: number) => apiError("STREAM.INFO.ORDERS", { code: 404, err_code });
const missing = refusal(10059);
const offline = refusal(10118);
const noMessage = refusal(10037);

describe("a stream without a leader", () => {
  it("MG-15: holds nothing if the replicas lack it or have only what a restore sent, or its only one is empty", () => {
    assert.ok(holdsNothing([missing, replica(50, "_RELIGHT.RESTORED.orders")]));
    assert.ok(holdsNothing([missing]));
    assert.ok(holdsNothing([replica(0, "orders", 1)]));
  });

  it("MG-15: may hold messages if a replica is open to publishers, is offline or leads, or if all are silent", () => {
    assert.ok(!holdsNothing([replica(1, "orders", 1)]));
    assert.ok(!holdsNothing([replica(0), replica(0), replica(0)]), "one replica may have given all these answers");
    assert.ok(!holdsNothing([missing, offline]));
    assert.ok(!holdsNothing([missing, noMessage]));
    assert.ok(!holdsNothing([]));
  });
});
