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
  readonly archived?: object;
  readonly route?: RestorePlan["route"];
}

/** The result for a stream with ten messages, and a consumer with four delivered and six pending ones. */
function outcomeOf({ retention, state, consumer, config, route = plan.route, ...seen }: Seen): RestoreOutcome {
  const position = { delivered: { consumer_seq: 4, stream_seq: 4 }, ack_floor: { consumer_seq: 2, stream_seq: 2 } };
  const archived = { name: "c", config: { durable_name: "c" }, state: { ...position, pending: 2 }, ...seen.archived };
  const facts = { consumers: [archived] } as unknown as ArchiveFacts;
  const info = { state: { messages: 10, first_seq: 1, last_seq: 12, ...state } } as StreamInfo;
  const live = {
    name: "c",
    config: { durable_name: "c", ...config },
    ...position,
    num_pending: 6,
    ...consumer,
  } as ConsumerInfo;
  return verifyRestored({ ...plan, route, config: { name: "S", ...(retention && { retention }) } }, facts, info, [
    live,
  ]);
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

describe("the consumer of a restored stream", () => {
  const at = (count: number, sequence = count): Partial<ConsumerInfo> => ({
    delivered: { consumer_seq: count, stream_seq: sequence },
    ack_floor: { consumer_seq: Math.min(count, 2), stream_seq: Math.min(sequence, 2) },
  });
  const outcomesOf = (seen: Seen): string =>
    outcomeOf(seen)
      .consumers.map(({ outcome }) => outcome)
      .join();

  it("may be missing only if it is ephemeral or expires within seconds", () => {
    const missingWith = (config: object): Seen => ({ archived: { config }, consumer: { name: "other" } });
    for (const [config, outcome, mismatches] of [
      [{}, "no-state", 0],
      [{ durable_name: "c", inactive_threshold: 29e9 }, "no-state", 0],
      [{ durable_name: "c", inactive_threshold: 30e9 }, "missing", 1],
    ] as const) {
      assert.equal(outcomesOf(missingWith(config)), outcome);
      assert.equal(outcomeOf(missingWith(config)).mismatches.length, mismatches);
    }
  });

  it("is exact only at a position that its backup has", () => {
    assert.equal(outcomesOf({ consumer: at(3) }), "behind");
    assert.equal(outcomesOf({ consumer: at(5) }), "ahead");
    assert.equal(outcomesOf({ archived: { state: undefined } }), "no-state");
    assert.equal(outcomesOf({ archived: { setBackFrom: 20 } }), "behind");
  });

  it("counts as reset if it has delivered less, unless the restore has recreated it", () => {
    const resetOf = (seen: Seen): unknown => [outcomeOf(seen).overtaken, outcomeOf(seen).unstarted];
    assert.deepEqual(resetOf({ consumer: at(0) }), [["c"], ["c"]]);
    for (const consumer of [at(4, 3), at(1, 6)]) assert.deepEqual(resetOf({ consumer }), [["c"], []]);
    for (const consumer of [at(4, 5), at(1, 4)]) assert.deepEqual(resetOf({ consumer }), [undefined, undefined]);
    for (const route of ["by-message", "through-mirror"] as const)
      assert.deepEqual(resetOf({ consumer: at(0), route }), [undefined, undefined]);
  });

  it("is right before the first message if it was recreated and has delivered nothing", () => {
    const position = { consumer_seq: 4, stream_seq: 4 };
    const archived = { state: { delivered: position, ack_floor: position } };
    const seen = { archived, state: { first_seq: 5 }, route: "by-message" } as const;
    assert.equal(outcomesOf({ ...seen, consumer: at(0) }), "exact");
    assert.equal(outcomesOf({ ...seen, consumer: at(0), state: { first_seq: 4 } }), "behind");
  });

  it("is reported if it has skipped messages, or has other settings", () => {
    const config = { durable_name: "c", deliver_policy: "new" } as const;
    const { jumps } = outcomeOf({ archived: { config }, config, consumer: at(0, 12) });
    assert.deepEqual(
      jumps?.map(({ first, last }) => [first, last]),
      [[3, 12]],
    );
    assert.equal(outcomeOf({ config: { opt_start_seq: 3 } }).faults?.length, 1);
    assert.deepEqual([outcomeOf({}).jumps, outcomeOf({}).faults], [undefined, undefined]);
  });
});
