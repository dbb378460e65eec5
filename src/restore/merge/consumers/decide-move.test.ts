import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import { decideMove, findDeliveryGaps, lastUndelivered, type MoveDecision, type MoveSituation } from "./decide-move.ts";

const upTo = (last: number, first = 1): SequenceRanges => SequenceRanges.from([[first, last]]);
const listOf = (set: SequenceRanges): number[] =>
  [...set].flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, at) => first + at));

/** The old consumer had done 150 of 200 messages at its backup. The stream has 210 now. */
const usual: MoveSituation = {
  cause: "created-anew",
  sequences: upTo(210),
  lastSequence: 210,
  isWorkQueue: false,
  former: [{ after: 0, position: 150, mayHaveReached: 200 }],
  live: { after: 0, position: 0, delivered: 0 },
  config: { ack_policy: "explicit" },
  resetsFrom: undefined,
  keepOrder: false,
  noRedeliveries: undefined,
};
const fromNew = { after: 200, position: 210, delivered: 210 };
const decide = (situation: MoveSituation): MoveDecision => decideMove(situation, findDeliveryGaps(situation));

function told(changes: Partial<MoveSituation>): object {
  const { way, position, kept, because, avoidsReset: _, ...sets } = decide({ ...usual, ...changes });
  const counts = Object.entries(sets).flatMap(([name, { count }]) => (count > 0 ? [[name, count]] : []));
  const how = { ...(kept?.pending.length && { pending: kept.pending }), ...(because && { because }) };
  return { way, position, ...how, ...Object.fromEntries(counts) };
}

describe("where an undo puts a consumer", () => {
  it("CU-03: lets a successor that repeats everything skip what was finished", () => {
    assert.deepEqual(told({ resetsFrom: 0 }), { way: "reset", position: 150, unsure: 50, skipped: 150 });
    assert.deepEqual(told({ resetsFrom: 151 }), { way: "swap", position: 150, unsure: 50, skipped: 150 });
    assert.equal(decide({ ...usual, live: { after: 0, position: 170, delivered: 170 } }).way, "none");
  });

  it("CU-03: gives a successor what it has skipped, and repeats its later work only where order is asked for", () => {
    const counts = { way: "swap", position: 150, missed: 50, unsure: 50 };
    assert.deepEqual(told({ live: fromNew }), { ...counts, pending: [[151, 200]] });
    assert.deepEqual(told({ live: fromNew, keepOrder: true }), { ...counts, again: 10, because: "keep-order" });
    const config = { ack_policy: "explicit", max_ack_pending: 1 };
    assert.deepEqual(told({ live: fromNew, config }), { ...counts, again: 10, because: "max_ack_pending" });
  });

  it("CU-03: skips no restored message that was missing when the position was read", () => {
    const former = [{ after: 0, position: 150, firstHeld: 121, mayHaveReached: 150 }];
    const live = { after: 0, position: 100, delivered: 100 };
    for (const cause of ["went-back", "time"] as const) {
      const expected = { way: "swap", position: 100, pending: [[101, 120]], unsure: 20, skipped: 30 };
      assert.deepEqual(told({ cause, former, live }), expected);
      assert.equal(decide({ ...usual, cause, former, live, resetsFrom: 0 }).way, "none");
      const stillMissing = { cause, former, live, sequences: upTo(210, 121), resetsFrom: 0 };
      assert.deepEqual(told(stillMissing), { way: "reset", position: 150, skipped: 30 });
    }
  });

  it("CU-13: counts each missed message as a possible duplicate", () => {
    const former = [{ after: 0, position: 150, mayHaveReached: 0 }];
    const counts = { way: "swap", position: 150, missed: 50, unsure: 50 };
    assert.deepEqual(told({ cause: "ahead", former, live: fromNew }), { ...counts, pending: [[151, 200]] });
    assert.deepEqual(told({ cause: "time", former, live: fromNew }), { ...counts, again: 10 });
  });

  it("CU-03: delivers again all that was acknowledged since a time, and counts what is gone", () => {
    const former = [{ after: 0, position: 150, mayHaveReached: 160 }];
    const live = { after: 0, position: 205, delivered: 205 };
    assert.deepEqual(told({ cause: "time", former, live, sequences: upTo(210, 171), resetsFrom: 0 }), {
      way: "reset",
      position: 150,
      again: 35,
      gone: 20,
    });
  });

  it("CU-08: replays what was acknowledged above a message that is still pending", () => {
    const former = [{ after: 0, position: 150, mayHaveReached: 151 }];
    const live = { after: 0, position: 150, delivered: 205 };
    assert.deepEqual(told({ cause: "time", former, live, resetsFrom: 0 }), { way: "reset", position: 150, again: 55 });
  });

  it("CU-08: counts the progress of a successor whose first message is pending", () => {
    const live = { after: 200, position: 200, delivered: 210 };
    const counts = { way: "swap", position: 150, missed: 50 };
    assert.deepEqual(told({ live }), { ...counts, pending: [[151, 200]], unsure: 60 });
    assert.equal(decide({ ...usual, live }).kept?.least, 200);
    assert.deepEqual(told({ live, keepOrder: true }), { ...counts, unsure: 50, again: 10, because: "keep-order" });
  });

  it("CU-08: swaps instead of resetting if a reset would repeat many acknowledged messages", () => {
    const deleted = (lastAcknowledged: number): Partial<MoveSituation> => {
      const aboveFloor = { acknowledged: upTo(lastAcknowledged, 12), maxCount: lastAcknowledged - 11 };
      return { former: [{ after: 0, position: 10, mayHaveReached: 10, aboveFloor }], live: undefined, resetsFrom: 0 };
    };
    assert.deepEqual(told(deleted(200)), { way: "swap", position: 10, pending: [[11, 11]] });
    assert.deepEqual(told(deleted(20)), { way: "reset", position: 10, again: 9 });
    assert.deepEqual(told({ ...deleted(200), keepOrder: true }), { way: "reset", position: 10, again: 189 });
  });

  it("CU-03: finds the messages between the creation of a successor and its first delivery, by its count", () => {
    const passed = SequenceRanges.from([
      [316, 316],
      [320, 329],
    ]);
    const last = (deliveries: number): number =>
      lastUndelivered(passed, { delivered: { consumer_seq: deliveries, stream_seq: 329 } });
    assert.deepEqual([last(11), last(10), last(8), last(12)], [0, 316, 321, 0]);
  });

  it("gives a consumer of a work queue every job that the queue has", () => {
    const queue = { isWorkQueue: true, sequences: upTo(210, 140) };
    assert.deepEqual(told({ ...queue, cause: "deleted", live: undefined }), { way: "swap", position: 139, unsure: 50 });
  });

  it("CU-03: no message is missed, and none comes again that the plan does not count", async () => {
    const sequence = fc.integer({ min: 0, max: 30 });
    const tenure = fc.tuple(sequence, sequence).map(([one, other]) => {
      const after = Math.min(one, other);
      const position = Math.max(one, other);
      return { after, position, delivered: position, mayHaveReached: position };
    });
    const situations = fc.record({
      present: fc.uniqueArray(fc.integer({ min: 1, max: 30 })),
      first: sequence,
      later: fc.array(tenure, { maxLength: 2 }),
      live: fc.option(tenure, { nil: undefined }),
      resetsFrom: fc.option(sequence, { nil: undefined }),
      keepOrder: fc.boolean(),
    });
    const property = fc.property(situations, ({ present, first, later, ...rest }) => {
      const all = present.toSorted((a, b) => a - b);
      const former = [{ after: 0, position: first, mayHaveReached: first }, ...later];
      const sequences = SequenceRanges.from(all.map((one) => [one, one] as const));
      const { way, position, kept, again } = decide({ ...usual, ...rest, sequences, lastSequence: 30, former });
      const { live } = rest;
      const wasHad = (one: number): boolean =>
        [...former, ...(live ? [live] : [])].some((held) => held.after < one && one <= held.position);
      const afterMove = kept ? Math.max(kept.least, live?.delivered ?? 0) : position;
      const from = way === "none" ? (live?.position ?? 0) : afterMove;
      const pending = way === "swap" ? SequenceRanges.from(kept?.pending ?? []) : new SequenceRanges();
      const gets = all.filter((one) => one > from || pending.has(one));
      assert.deepEqual(
        all.filter((one) => !wasHad(one) && !gets.includes(one)),
        [],
        "missed",
      );
      assert.deepEqual(gets.filter(wasHad), listOf(again), "delivered again");
    });
    await fc.assert(property, { numRuns: 3_000, seed: 81 });
  });
});
