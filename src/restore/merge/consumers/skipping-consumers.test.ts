import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchConsumer as consumer, sketchTime as time } from "../../../../test/support/sketch-consumer.ts";
import type { ConsumerInfo, StreamState } from "../../../jetstream/api-types.ts";
import { type SkippingCase, skippingConsumers } from "./skipping-consumers.ts";

/** The backup has the consumer at 200 of 220. Then the stream has gone back to 180, and has grown to 260. */
function positions(now: ConsumerInfo, changes: Partial<SkippingCase> = {}): number[] {
  const state = { last_seq: 220, last_ts: time(9) } as StreamState;
  const backup = { record: { consumers: [consumer({ position: 200 })], state }, takenAt: time(10) };
  const stream = { consumers: [now], lastSequence: 260, known: [], backup, firstReused: 181, now: time(30) };
  return skippingConsumers({ ...stream, ...changes }).flatMap(({ former }) => former.map(({ position }) => position));
}

describe("the consumers that a merge puts back", () => {
  it("CU-06: finds one that is ahead, also without a backup of it", () => {
    assert.deepEqual(positions(consumer({ position: 210 }), { lastSequence: 190 }), [200]);
    assert.deepEqual(positions(consumer({ position: 210 }), { lastSequence: 190, backup: undefined }), [0]);
  });

  it("CU-06: finds one that publishers have passed, by its count of deliveries", () => {
    assert.deepEqual(positions(consumer({ position: 260 })), [200]);
  });

  it("leaves one alone that has had every new message", () => {
    assert.deepEqual(positions(consumer({ position: 260, deliveries: 280 })), [], "the server has reset it");
    assert.deepEqual(positions(consumer({ position: 260 }), { firstReused: 201 }), [], "it was not ahead");
    assert.deepEqual(positions(consumer({ position: 260 }), { firstReused: undefined }), []);
    assert.deepEqual(positions(consumer({ created: 20, position: 260 }), { firstReused: 1 }), [], "it is a new one");
  });
});
