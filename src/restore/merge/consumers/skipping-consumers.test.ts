import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchConsumer as consumer, sketchTime as time } from "../../../../test/support/sketch-consumer.ts";
import { beforeSkipping } from "../../../backup/loss/former-consumers.ts";
import type { ConsumerInfo, StreamState } from "../../../jetstream/api-types.ts";
import { type SkippingCase, skippingConsumers } from "./skipping-consumers.ts";

const state = { last_seq: 220, last_ts: time(9) } as StreamState;
const backup = { record: { consumers: [consumer({ position: 200 })], state }, takenAt: time(10) };

/** The backup has the consumer at 200 of 220. Then the stream has gone back to 180, and has grown to 260. */
function positions(now: ConsumerInfo, changes: Partial<SkippingCase> = {}): number[] {
  const stream = { consumers: [now], lastSequence: 260, known: [], backup, now: time(30) };
  return skippingConsumers({ ...stream, ...changes }).flatMap(({ former }) => former.map(({ position }) => position));
}

describe("the consumers that a merge moves", () => {
  it("CU-06: include one that is ahead, also without a backup of it", () => {
    assert.deepEqual(positions(consumer({ position: 210 }), { lastSequence: 190 }), [200]);
    assert.deepEqual(positions(consumer({ position: 210 }), { lastSequence: 190, backup: undefined }), [0]);
  });

  it("CU-06: include one that a backup has recorded as ahead", () => {
    const known = [beforeSkipping(consumer({ position: 210 }), backup, time(20))];
    assert.deepEqual(positions(consumer({ position: 260 }), { known }), [200]);
  });

  it("CU-12: include no other, whatever its delivery count", () => {
    for (const deliveries of [0, 60, 200, 260, 280])
      assert.deepEqual(positions(consumer({ position: 260, deliveries })), []);
  });
});
