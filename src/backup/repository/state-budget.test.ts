import assert from "node:assert/strict";
import { it } from "node:test";
import { exactConsumer, stuckConsumer } from "../../../test/support/stuck-consumer.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import { isWorthRefreshing, refreshIntervalMs } from "./state-budget.ts";

const stream = (mebibytes: number, config = {}): StreamInfo =>
  ({ config: { name: "S", ...config }, state: { bytes: mebibytes * 1024 ** 2 } }) as StreamInfo;
const refreshes = (info: StreamInfo, consumer = stuckConsumer(2_001, [1]), version = "2.14.6"): boolean =>
  isWorthRefreshing(info, [consumer], parseServerVersion(version) ?? assert.fail(version));

it("a refresh of consumer states must avoid enough redeliveries for the stream's size", () => {
  assert.deepEqual([refreshes(stream(1_000)), refreshes(stream(1_001))], [true, false]);
  assert.equal(refreshes(stream(1), stuckConsumer(10, [1])), false);
  assert.equal(refreshes(stream(1), exactConsumer(2_001, [1])), false);
  assert.equal(refreshes(stream(4_097), stuckConsumer(1_000_000, [1])), false);
  assert.equal(refreshes(stream(1, { retention: "workqueue" })), false);
  assert.deepEqual([stream(1), stream(600)].map(refreshIntervalMs), [10_000, 600_000]);
});

it("consumer states are not refreshed where a snapshot blocks deletions with lasting effects", () => {
  const configs = [{}, { num_replicas: 3, deny_delete: true }, { num_replicas: 3 }, { retention: "interest" }];
  assert.deepEqual(
    configs.map((config) => refreshes(stream(1, config), undefined, "2.10.26")),
    [true, true, false, false],
  );
});
