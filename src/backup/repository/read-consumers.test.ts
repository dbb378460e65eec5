import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchConsumer } from "../../../test/support/sketch-consumer.ts";
import { RelightError } from "../../errors.ts";
import { held } from "../../jetstream/held-consumer.ts";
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

describe("the stored timers of a consumer that a swap has held since", () => {
  async function readExactState(storedActive: string | undefined, liveActive: string | undefined): Promise<unknown> {
    const idle = sketchConsumer({ position: 60 });
    const activeAt = (last_active: string | undefined): StoredConsumer => ({
      ...idle,
      num_waiting: 0,
      num_ack_pending: 1,
      delivered: { ...idle.delivered, ...(last_active && { last_active }) },
    });
    // Too long to be carried forward, which would decode it.
    const stored = { ...activeAt(storedActive), exactState: "A".repeat(200_000) };
    const live = { ...activeAt(liveActive), config: held(idle.config, 1e9), created: "2027-01-02T00:00:00Z" };
    const session = { api: { consumers: async () => ({ consumers: [live], missing: [] }) } } as unknown as Session;
    const request = { stream: "ORDERS", consumerCount: 1, readStored: async () => [stored] };
    return (await readConsumers(session, request)).consumers[0]?.exactState;
  }
  const [early, late] = ["2027-01-01T10:00:00.000000001Z", "2027-01-01T10:00:00.000000002Z"];

  it("stay valid, so that the blocked stream needs no snapshot", async () => {
    assert.ok(await readExactState(early, early));
  });

  it("are dropped after a NAK, and if the server reports no activity", async () => {
    assert.ok(!(await readExactState(early, late)));
    assert.ok(!(await readExactState(undefined, undefined)));
  });
});
