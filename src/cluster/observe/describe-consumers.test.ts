import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RelightError } from "../../errors.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { describeConsumers } from "./describe-consumers.ts";

/** Observes a stream that lists the consumer `work`, whose information request fails with this server error. */
async function observeWith(errCode: number) {
  const api = {
    consumerNames: async () => ["work"],
    request: async () => {
      throw new RelightError("STREAM_OFFLINE", "refused", { context: { errCode } });
    },
  } as unknown as JetStreamApi;
  const consumers = await describeConsumers({
    stream: "ORDERS",
    settings: { unseen: "not-told" },
    replicas: [],
    streamLeader: "n1",
    api,
    mayHaveConsumers: true,
    timeoutMs: 1_000,
  });
  assert.ok(Array.isArray(consumers));
  return consumers.map(({ name, isNotFound }) => [name, isNotFound]);
}

describe("a listed consumer that no server reports", () => {
  it("CP-67: is marked as not found if the server says so", async () => {
    assert.deepEqual(await observeWith(10014), [["work", true]]);
  });

  it("CP-67: is only unknown while JetStream is unavailable", async () => {
    assert.deepEqual(await observeWith(10008), [["work", undefined]]);
  });
});
