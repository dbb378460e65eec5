import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import type { StoredConsumer } from "../../repository/snapshots/stream-record.ts";
import { readConsumers } from "./read-consumers.ts";

describe("consumers that cannot be listed", () => {
  const api = {
    consumers: () => Promise.reject(new RelightError("TIMEOUT", "no answer")),
    consumersByName: async (_stream: string, names: string[]) => ({ consumers: [], missing: names, offline: {} }),
  };
  const session = { api } as unknown as Session;
  const known = { consumers: [{ name: "ship" } as StoredConsumer] };
  const request = { stream: "ORDERS", readStored: async () => known.consumers };

  it("keep their last state, even if the stream counts none", async () => {
    assert.deepEqual(await readConsumers(session, { ...request, consumerCount: 0 }), { ...known, missing: ["ship"] });
  });

  it("are counted if they have no backup", async () => {
    assert.equal((await readConsumers(session, { ...request, consumerCount: 3 })).unlistedConsumers, 2);
  });

  it("fail a safety backup", async () => {
    await assert.rejects(readConsumers(session, { ...request, consumerCount: 2, isSafety: true }), { code: "TIMEOUT" });
  });
});
