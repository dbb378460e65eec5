import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { before, remembered, three } from "../../../test/support/sketch-situation.ts";
import { emptyLedger, type LedgerConsumer } from "../state/ledger.ts";
import { type RecordedChanges, withChanges } from "./take-over-changes.ts";

const lost = (name: string): LedgerConsumer =>
  ({
    name,
    checkpoint: { seenAt: before(60_000) },
    lostPosition: { kind: "skipped", foundAt: before(30_000) },
  }) as LedgerConsumer;

function stillLost(changes: {
  readonly restores?: readonly object[];
  readonly releases?: readonly object[];
}): readonly string[] {
  const ledger = { ...emptyLedger, streams: [remembered("ORDERS", three, { consumers: [lost("a"), lost("b")] })] };
  const recorded = { restores: [], releases: [], backedUp: new Set(["APP/ORDERS"]), ...changes } as RecordedChanges;
  return withChanges(ledger, recorded).streams[0]?.consumers.map(({ name }) => name) ?? [];
}

describe("a lost position in the ledger", () => {
  const stream = { account: "APP", stream: "ORDERS" };

  it("ends with a later undo of that consumer", () => {
    const reset = { ...stream, action: "append", undoes: [], movedConsumers: ["a"] };
    assert.deepEqual(stillLost({ restores: [{ ...reset, at: before(10_000) }] }), ["b"]);
    assert.deepEqual(stillLost({ restores: [{ ...reset, at: before(90_000) }] }), ["a", "b"]);
    assert.deepEqual(stillLost({ restores: [{ ...reset, at: before(60_000) }] }), ["a", "b"]);
    assert.deepEqual(stillLost({ restores: [{ ...reset, at: before(10_000), isElsewhere: true }] }), ["a", "b"]);
  });

  it("ends with a later release of the stream", () => {
    assert.deepEqual(stillLost({ releases: [{ ...stream, writtenAt: before(10_000) }] }), []);
    assert.deepEqual(stillLost({ releases: [{ ...stream, writtenAt: before(40_000) }] }), ["a", "b"]);
    assert.deepEqual(stillLost({ releases: [{ ...stream, writtenAt: before(30_000) }, stream] }), ["a", "b"]);
  });
});
