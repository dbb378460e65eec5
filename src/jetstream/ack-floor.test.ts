import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import { type SearchedStream, unreadStream, withStartFloors } from "./ack-floor.ts";
import type { ConsumerConfig } from "./api-types.ts";

const sequencesOf = (list: readonly number[]): SequenceRanges =>
  SequenceRanges.from(list.map((sequence) => [sequence, sequence] as const));
const fromSequence21 = { deliver_policy: "by_start_sequence", opt_start_seq: 21 };
/** Message n was stored n seconds after 1970. */
const readTimeMs = async (sequence: number): Promise<number> => sequence * 1_000;
const timeAfter = (sequence: number): string => new Date(sequence * 1_000 + 500).toISOString();
const contiguous = unreadStream({ first_seq: 1, last_seq: 30, messages: 30 }, readTimeMs);

/** The floor of a consumer that reports floor 0, and sequence 24 as its last delivery. */
async function findFloor(
  config: ConsumerConfig,
  deliveries: number,
  stream: SearchedStream,
  createdAfter = 20,
): Promise<unknown> {
  const consumer = {
    config: { deliver_policy: "new", ...config },
    created: timeAfter(createdAfter),
    delivered: { consumer_seq: deliveries, stream_seq: 24 },
    ack_floor: { consumer_seq: 0, stream_seq: 0 },
    num_ack_pending: 1,
  };
  const [corrected] = await withStartFloors([consumer], stream);
  return corrected?.ack_floor.stream_seq;
}

describe("an unset ack floor", () => {
  it("CU-09: is found by counting the deliveries back over the messages that exist", async () => {
    assert.equal(await findFloor({}, 4, contiguous), 20);
    assert.equal(await findFloor({}, 4, { ...contiguous, sequences: sequencesOf([3, 9, 10, 22, 24, 25]) }), 8);
  });

  it("CU-09: counts only the messages that match the filter", async () => {
    const matching = sequencesOf([2, 5, 11, 17, 24, 28]);
    const stream: SearchedStream = { ...contiguous, select: async (among) => among.intersection(matching) };
    assert.equal(await findFloor({ filter_subject: "a" }, 3, stream), 10);
  });

  it("CU-09: is the earlier start if more messages match than were delivered, as after a widened filter", async () => {
    assert.equal(await findFloor({}, 4, contiguous, 9), 9);
    assert.equal(await findFloor({ deliver_policy: "by_start_time", opt_start_time: timeAfter(9) }, 4, contiguous), 9);
    assert.equal(await findFloor({ ...fromSequence21, opt_start_seq: 10 }, 4, contiguous), 9);
    assert.equal(await findFloor({ deliver_policy: "last" }, 4, contiguous, 21), 20);
    assert.equal(await findFloor({ deliver_policy: "last" }, 4, contiguous, 20), 0);
  });

  it("CU-09: stays 0 if a restart after an update has moved the creation time past the last delivery", async () => {
    assert.equal(await findFloor({}, 4, contiguous, 24), 0);
  });

  it("is not below the configured start, however many redeliveries there were", async () => {
    const metadata = { "_nats.req.level": "0" };
    assert.equal(await findFloor({ ...fromSequence21, metadata }, 500, contiguous), 20);
  });

  it("is below the configured start if a server before 2.11 may have delivered earlier messages", async () => {
    assert.equal(await findFloor(fromSequence21, 4, contiguous), 20);
    assert.equal(await findFloor(fromSequence21, 10, contiguous), 14);
  });

  it("CU-09: stays 0 where the count proves nothing", async () => {
    assert.equal(await findFloor({ deliver_policy: "all" }, 4, contiguous), 0);
    assert.equal(await findFloor({ deliver_policy: "last_per_subject" }, 4, contiguous), 0);
    assert.equal(await findFloor({ filter_subject: "a" }, 4, contiguous), 0);
    assert.equal(await findFloor({}, 4, unreadStream({ first_seq: 1, last_seq: 30, messages: 29 }, readTimeMs)), 0);
  });
});
