import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { stuckConsumer } from "../../../test/support/stuck-consumer.ts";
import { TestClock } from "../../../test/support/test-clock.ts";
import { RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import type { Session } from "../../jetstream/session.ts";
import { StateRefresher } from "./state-refresher.ts";

/** Polls a stream every 2 s for two minutes. Returns the seconds at which a snapshot, which always fails, was tried. */
async function snapshotSeconds(firstPending: (second: number) => number, cluster?: string): Promise<number[]> {
  const clock = new TestClock();
  const attempts: number[] = [];
  let second = 0;
  const session = {
    api: {
      hostVersion: parseServerVersion("2.15.4"),
      connection: { info: { cluster }, closed: () => new Promise(() => {}) },
      consumers: async () => ({ consumers: [stuckConsumer(2_000, [firstPending(second)])], missing: [] }),
    },
    dedicate: async () => {
      attempts.push(second);
      throw new RelightError("TIMEOUT", "no answer");
    },
  } as unknown as Session;
  const info = { config: { name: "S", storage: "file" }, state: { bytes: 1_000 } } as StreamInfo;
  const refresher = new StateRefresher(clock);
  for (; second < 120; second += 2) {
    await refresher.readConsumers(session, info, { stream: "S", consumerCount: 1, readStored: async () => [] });
    await nextTurn();
    await clock.advance(2_000);
  }
  return attempts;
}

it("a follower refreshes the state of a stuck consumer, and backs off if that fails", async () => {
  assert.deepEqual(await snapshotSeconds(() => 1), [2, 22, 62]);
});

it("a follower takes no snapshot while the floor moves, or in a cluster of 2.15", async () => {
  assert.deepEqual(await snapshotSeconds((second) => second + 1), []);
  assert.deepEqual(await snapshotSeconds(() => 1, "east"), []);
});
