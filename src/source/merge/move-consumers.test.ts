import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerMove } from "../../repository/restores/consumer-move.ts";
import { pendingOf, stateAt } from "./merge-consumers.ts";
import { withMoves } from "./move-consumers.ts";

const range = (first: number, last: number): SequenceRanges => SequenceRanges.from([[first, last]]);

/** The consumer is at 60 of 60, and has missed 21 to 30. The merge restores 41 to 50, of which it is owed 46 to 50. */
function moved(kept: ConsumerMove["kept"], merged = { position: 60, pending: range(46, 50) }) {
  const ship = { name: "ship", config: { durable_name: "ship", ack_policy: "explicit" } };
  const before = {
    consumers: [{ ...ship, state: stateAt(ship, merged.position, merged.pending) }],
    outcomes: [{ name: "ship", from: "both", gets: 5, twice: 5 } as const],
    past: new Map(),
    lostTimers: [],
  };
  const counts = { missed: 10, again: kept ? 0 : 30, unsure: 10, skipped: 0, gone: 0 };
  const flags = { mayBeFewerGone: false, isEstimate: false };
  const move = {
    name: "ship",
    cause: "ahead",
    backup: null,
    from: 60,
    position: 20,
    kept,
    ...counts,
    ...flags,
  } as const;
  const { consumers, outcomes } = withMoves(before, [move], { sequences: range(1, 60), returning: range(41, 50) });
  const state = consumers[0]?.state;
  assert.ok(state);
  return { position: state.delivered.stream, pending: [...pendingOf(state)].join(" "), twice: outcomes[0]?.twice };
}

describe("a move in a merge that also restores messages", () => {
  const kept = { least: 60, pending: [[21, 30]] } as const;

  it("CU-13: keeps the restored messages that the consumer is owed, and counts them", () => {
    assert.deepEqual(moved(kept), { position: 60, pending: "21,30 46,50", twice: 15 });
  });

  it("CU-13: keeps a rewind by the merge, and counts what it repeats", () => {
    const none = new SequenceRanges();
    assert.deepEqual(moved(kept, { position: 45, pending: none }), { position: 45, pending: "21,30", twice: 25 });
    assert.deepEqual(moved(undefined, { position: 15, pending: none }), { position: 15, pending: "", twice: 45 });
  });
});
