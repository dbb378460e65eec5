import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { StoredConsumer } from "../../repository/snapshots/stream-record.ts";
import { compareWithBackup, readConsumers } from "./compare-with-backup.ts";

const streamWith = (consumerCount: number) =>
  ({ config: { name: "ORDERS" }, state: { consumer_count: consumerCount } }) as StreamInfo;

describe("consumers that cannot be listed", () => {
  const api = {
    streamInfo: async () => streamWith(2),
    consumers: () => Promise.reject(new RelightError("TIMEOUT", "no answer")),
    consumersByName: async (_stream: string, names: string[]) => ({ consumers: [], missing: names, offline: {} }),
  };
  const session = { api } as unknown as Session;
  const known = { consumers: [{ name: "ship" } as StoredConsumer] };

  it("keep their last state, even if the stream counts none", async () => {
    assert.deepEqual(await readConsumers(session, streamWith(0), known), { ...known, missing: ["ship"] });
  });

  it("are counted if they have no backup", async () => {
    assert.equal((await readConsumers(session, streamWith(3), known)).unlistedConsumers, 2);
  });

  it("fail a safety backup", async () => {
    const context = { session, started: "", now: () => "", isSafety: true } as const;
    await assert.rejects(compareWithBackup(context, streamWith(2), undefined), { code: "TIMEOUT" });
  });
});
