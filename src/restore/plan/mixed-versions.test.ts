import assert from "node:assert/strict";
import { it } from "node:test";
import { planOrders } from "../../../test/support/plan-orders.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { combineVersions } from "../../jetstream/host-versions.ts";
import { parseServerVersion } from "../../jetstream/server-version.ts";

function planIn(versions: string, config: Partial<StreamConfig>) {
  const version = combineVersions(versions.split(" ").flatMap((text) => parseServerVersion(text) ?? []));
  return planOrders({
    config,
    facts: { format: "v2" },
    target: { clustered: true, version: version ?? assert.fail() },
  });
}

it("copies a memory stream through a mirror only where no replica can crash", () => {
  const route = (versions: string, num_replicas: number) => planIn(versions, { storage: "memory", num_replicas }).route;
  assert.equal(route("2.12.8 2.15.4", 3), "by-message");
  assert.equal(route("2.12.8 2.15.4", 1), "through-mirror");
  assert.equal(route("2.12.8 2.14.6", 3), "through-mirror");
  assert.equal(route("2.14.6 2.15.4", 3), "through-mirror");
});

it("refuses a replicated mirror only where a replica can crash", () => {
  const isRefused = (versions: string, num_replicas: number): boolean =>
    planIn(versions, { mirror: { name: "ORIGIN" }, subjects: [], num_replicas }).refusals.some(
      ({ code }) => code === "mixed-versions",
    );
  assert.deepEqual(
    [isRefused("2.12.8 2.15.4", 3), isRefused("2.12.8 2.15.4", 1), isRefused("2.14.6 2.15.4", 3)],
    [true, false, false],
  );
});
