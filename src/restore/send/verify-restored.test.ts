import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import { type RestoreOutcome, verifyRestored } from "./verify-restored.ts";

const plan = {
  stream: "S",
  config: {},
  consumerEdit: { change: [] },
  expected: { messages: 10, atLeast: 10, firstSequence: 1, lastSequence: 10, streamLastSequence: 12, consumers: ["c"] },
} as unknown as RestorePlan;

interface Seen {
  readonly retention?: "workqueue";
  readonly state?: Partial<StreamInfo["state"]>;
  readonly consumer?: Partial<ConsumerInfo>;
  readonly config?: Partial<ConsumerInfo["config"]>;
}

/** The result for a stream with ten messages, and a consumer with four delivered and six pending ones. */
function outcomeOf({ retention, state, consumer, config }: Seen): RestoreOutcome {
  const position = { delivered: { consumer_seq: 4, stream_seq: 4 }, ack_floor: { consumer_seq: 2, stream_seq: 2 } };
  const archived = { name: "c", config: { durable_name: "c" }, state: { ...position, pending: 2 } };
  const facts = { consumers: [archived] } as unknown as ArchiveFacts;
  const info = { state: { messages: 10, first_seq: 1, last_seq: 12, ...state } } as StreamInfo;
  const live = {
    name: "c",
    config: { durable_name: "c", ...config },
    ...position,
    num_pending: 6,
    ...consumer,
  } as ConsumerInfo;
  return verifyRestored({ ...plan, config: { name: "S", ...(retention && { retention }) } }, facts, info, [live]);
}

describe("a restored stream, compared with the plan and the archive", () => {
  it("is correct if messages, sequences and consumers match", () => {
    const { mismatches, notes, consumers } = outcomeOf({});
    assert.deepEqual([mismatches, notes], [[], []]);
    assert.deepEqual(
      consumers.map(({ outcome }) => outcome),
      ["exact"],
    );
  });

  it("is wrong with too few or too many messages, other first or last sequences, or a missing consumer", () => {
    for (const [seen, text] of [
      [{ state: { messages: 9 } }, /the stream has 9 messages, but the archive has 10/],
      [{ state: { messages: 11 } }, /deleted messages reappeared/],
      [{ state: { last_seq: 11 } }, /expected last sequence 12 but found 11/],
      [{ state: { first_seq: 2 } }, /expected first sequence 1 but found 2/],
      [{ consumer: { name: "other" } }, /consumer "c" is missing/],
    ] as const) {
      assert.match(outcomeOf(seen).mismatches.join(), text);
    }
  });

  it("lets a queue lack as many messages as its consumers have got since, and no more", () => {
    const consumer = { delivered: { consumer_seq: 7, stream_seq: 7 } };
    const left = (messages: number): Seen => ({ retention: "workqueue", state: { messages }, consumer });
    assert.deepEqual(outcomeOf(left(5)).mismatches, []);
    assert.match(outcomeOf(left(4)).mismatches.join(), /the stream has 4 messages/);
  });

  it("has notes about new messages, and consumers that are behind or ahead", () => {
    assert.equal(outcomeOf({ state: { messages: 13, last_seq: 15 } }).arrived, 3);
    const at = (stream_seq: number): Seen => ({ consumer: { delivered: { consumer_seq: 4, stream_seq } } });
    assert.match(outcomeOf(at(3)).notes.join(), /behind/);
    assert.match(outcomeOf(at(5)).notes.join(), /ahead/);
  });
});
