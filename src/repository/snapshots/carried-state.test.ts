import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { exactConsumer, stuckConsumer } from "../../../test/support/stuck-consumer.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { withStartFloors } from "../../jetstream/ack-floor.ts";
import { countUnrecordedAcks, storedState, withCarriedState } from "./carried-state.ts";
import type { StoredConsumer } from "./stream-record.ts";

const pair = (consumer_seq: number, stream_seq: number) => ({ consumer_seq, stream_seq });

function restored(consumer: StoredConsumer) {
  const state = storedState(consumer);
  return (
    state && { floor: state.ackFloor.stream, delivered: state.delivered.stream, pending: [...state.pending.stream] }
  );
}

describe("a carried consumer state", () => {
  const earlier = exactConsumer(2_000, [10, 50]);
  const later = stuckConsumer(2_100, [10, 50, 2_090]);

  it("keeps the earlier acknowledgements, and is not stored as exact", () => {
    const carried = withCarriedState(later, earlier);
    assert.deepEqual(restored(carried), { floor: 9, delivered: 2_000, pending: [10, 50] });
    assert.equal(carried.exactState, undefined);
    assert.deepEqual([later, carried].map(countUnrecordedAcks), [2_088, 99]);
  });

  it("rises with the floor, and ends when the floor passes it", () => {
    const next = withCarriedState(stuckConsumer(2_200, [50]), withCarriedState(later, earlier));
    assert.deepEqual(restored(next), { floor: 49, delivered: 2_000, pending: [50] });
    assert.equal(restored(withCarriedState(stuckConsumer(2_300, [2_250]), next)), undefined);
  });

  it("does not replace a newer state", () => {
    const newer = withCarriedState(later, exactConsumer(2_050, [10, 50]));
    assert.equal(restored(withCarriedState(newer, earlier))?.delivered, 2_050);
  });

  it("CU-09: finds the start of a consumer whose filter was widened while its first message was pending", async () => {
    const unset = (filter_subject: string, delivered: StoredConsumer["delivered"]): StoredConsumer => ({
      ...later,
      config: { ...later.config, deliver_policy: "new", filter_subject },
      ack_floor: pair(0, 0),
      delivered,
    });
    // It received 10 and 20 through the narrow filter, and then 21 to 24.
    const widened = withCarriedState(unset(">", pair(4, 22)), unset("a", pair(2, 20)));
    const narrow = SequenceRanges.from([
      [10, 10],
      [20, 20],
    ]);
    const [restored] = await withStartFloors([withCarriedState(unset(">", pair(6, 24)), widened)], {
      sequences: SequenceRanges.from([[1, 30]]),
      select: async (among) => among.intersection(narrow),
      lastBefore: async () => 15,
    });
    assert.equal(restored?.ack_floor.stream_seq, 9);
  });

  const changes: Record<string, Partial<StoredConsumer>> = {
    "was re-created": { created: "2031-01-01T00:00:00Z" },
    "has another filter": { config: { ...later.config, filter_subject: "other" } },
    "was reset, and is still behind": { delivered: pair(2_100, 1_500) },
    "was reset, and has fewer deliveries": { delivered: pair(1_999, 2_100), num_ack_pending: 1 },
    "was reset to its floor, and has caught up": { ack_floor: pair(0, 9) },
    "was reset to a later pending message, and has caught up": { ack_floor: pair(0, 49) },
    "was reset to the start, and is stuck earlier": { ack_floor: pair(4, 4) },
    "was reset to the start, and is stuck at an acknowledged message": { ack_floor: pair(29, 29) },
    "has more pending messages than the state allows": { num_ack_pending: 103 },
  };
  for (const [title, change] of Object.entries(changes)) {
    it(`RP-46: is dropped if the consumer ${title}`, () => {
      assert.equal(restored(withCarriedState({ ...later, ...change }, earlier)), undefined);
    });
  }
});
