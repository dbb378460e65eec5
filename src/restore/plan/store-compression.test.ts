import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planOrders } from "../../../test/support/plan-orders.ts";
import type { RestorePlan } from "./restore-plan.ts";

describe("the route of a compressed stream", () => {
  type Change = Parameters<typeof planOrders>[0];
  const compressed = (change: Change): RestorePlan =>
    planOrders({
      version: "2.15.3",
      ...change,
      config: { compression: "s2", ...change.config },
      facts: { format: "v2", bytes: 30 * 2 ** 20, messages: 50_001, ...change.facts },
    });

  /** One minute after the last message. */
  const now = Date.parse("2026-01-02T00:01:00Z");

  it("V1-83: is v2, which an encrypted store compresses too", () => {
    const changes: readonly Change[] = [
      {},
      { facts: { bytes: 3 * 2 ** 20 } },
      { options: { ifExists: "merge" }, facts: { messages: 50_000 } },
      { version: "2.15.1", source: { now, hasMessageIds: false } },
      { version: "2.15.1", source: { now: now + 120_000, hasMessageIds: true } },
      { source: { now, hasMessageIds: true } },
      { config: { max_msg_size: 100 }, source: { largestMessage: 100 } },
    ];
    for (const change of changes) {
      const { route, warnings } = compressed(change);
      assert.deepEqual([route, warnings], ["as-is", []]);
    }
  });

  it("V1-83: states the disk space before it is known whether the messages have IDs", () => {
    const { route, warnings } = compressed({ version: "2.15.1", source: { now } });
    assert.equal(route, "as-is");
    assert.match(warnings.join("\n"), /^if .* have a Nats-Msg-Id, .* uncompressed, which requires 30(\.0)? MiB[^\n]*$/);
  });

  const exceptions: Record<string, Change> = {
    "a v1 backup": { facts: { format: "v1" } },
    sources: { config: { sources: [{ name: "ORIGIN" }] } },
    "a message above max_msg_size": { config: { max_msg_size: 100 }, source: { largestMessage: 101 } },
    "a message above max_payload": { source: { largestMessage: 64 * 2 ** 20 } },
    "TTL headers that the stream ignores": { facts: { ttlMessages: 1 } },
    "message IDs in an open duplicate window on 2.15.1": { version: "2.15.1", source: { now, hasMessageIds: true } },
    "a merge of many messages": { options: { ifExists: "merge" } },
    "a v1 transfer in progress": { source: { isSentAsV1: true } },
  };
  for (const [name, change] of Object.entries(exceptions)) {
    it(`V1-83: is v1 for ${name}, and the plan states the disk space`, () => {
      const { route, warnings } = compressed(change);
      assert.equal(route, "as-v1");
      assert.match(warnings.join("\n"), /encryption at rest .* uncompressed, which requires 30(\.0)? MiB/);
    });
  }

  it("is v1 without a warning if the stream has a single block, or the server has no compression", () => {
    for (const change of [{ facts: { bytes: 2 ** 20 } }, { version: "2.9.25" }]) {
      const { route, warnings } = compressed(change);
      assert.equal(route, "as-v1");
      assert.doesNotMatch(warnings.join("\n"), /requires/);
    }
  });
});
