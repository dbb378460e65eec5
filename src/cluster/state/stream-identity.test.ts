import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { now, remembered, replicated, sketchRequest } from "../../../test/support/sketch-situation.ts";
import { type HistoryTrace, isSameHistory } from "../../backup/loss/history-trace.ts";
import type { ObservedStream } from "./cluster-state.ts";
import { emptyLedger, type Ledger } from "./ledger.ts";
import { mergeLedger } from "./merge-ledger.ts";
import { regressions } from "./regressions.ts";

const three = ["n1", "n2", "n3"];
const times: Readonly<Record<string, string>> = {
  n1: "2026-01-01T08:00:00.1Z",
  n2: "2026-01-01T08:00:00.2Z",
  n3: "2026-01-01T08:00:00.3Z",
};

/** As a restore to three replicas leaves it: each server has a creation time of its own. */
function restored(leader: string, lastSeq = 500): ObservedStream {
  const stream = replicated("ORDERS", ["+n1", "+n2", "+n3"], leader, { created: times[leader] ?? "", lastSeq });
  const replicas = "unseen" in stream.replicas ? [] : stream.replicas;
  return { ...stream, replicas: replicas.map((one) => ({ ...one, created: times[one.server] ?? "" })) };
}

const kinds = (ledger: Ledger, ...streams: readonly ObservedStream[]): readonly string[] =>
  regressions(ledger, sketchRequest({ servers: three, streams }).clusterState).map(({ kind }) => kind);
const merged = (ledger: Ledger, ...streams: readonly ObservedStream[]): Ledger =>
  mergeLedger(ledger, sketchRequest({ servers: three, streams }).clusterState);

describe("whether two streams of one name are the same", () => {
  it("LG-20: does not depend on the creation time alone: after a restore a new leader reports another one", () => {
    const ledger = merged(emptyLedger, restored("n1"));
    assert.deepEqual(kinds(ledger, restored("n2")), []);
    const later = merged(ledger, restored("n2", 600));
    assert.equal(later.streams[0]?.counters?.lastSeq, 600);
    assert.deepEqual(kinds(later, restored("n3", 600)), []);
    // A ledger of an older release knows the leader's time only.
    const old = { ...emptyLedger, streams: [remembered("ORDERS", three, { created: times.n1 ?? "" })] };
    assert.deepEqual(kinds(old, restored("n3")), []);
    const replica = { ...remembered("ORDERS", three), created: "2026-01-01T00:00:00.4Z" };
    assert.deepEqual(kinds({ ...emptyLedger, streams: [replica] }, replicated("ORDERS", ["+n1"], "n1")), []);
    assert.deepEqual(kinds(ledger, replicated("ORDERS", ["+n1", "+n2", "+n3"], "n1", { created: now })), [
      "created-anew",
    ]);
  });

  it("LG-20: counts the creation time of its backup, which a restored stream reports after a restart", () => {
    const restoredOne = remembered("ONE", ["n1"], { restoredFrom: ["2025-12-01T00:00:00Z"] });
    const ledger = { ...emptyLedger, streams: [restoredOne] };
    const state = { messages: 20, bytes: 100, firstSeq: 501, lastSeq: 520, deleted: 0 };
    const purged = (created: string): ObservedStream => replicated("ONE", ["+n1"], "n1", { created, state });
    assert.deepEqual(kinds(ledger, purged("2025-12-01T00:00:00.1Z")), []);
    assert.deepEqual(kinds(ledger, purged(now)), ["created-anew"]);
  });

  it("LG-20: counts a stream that Relight has just restored, whose creation time the ledger does not know yet", () => {
    const nothingYet = { created: null, counters: null, countersAt: null, restoredFrom: ["2025-12-01T00:00:00Z"] };
    const ledger = { ...emptyLedger, streams: [remembered("ONE", ["n1"], nothingYet)] };
    const [one] = merged(ledger, replicated("ONE", ["+n1"], "n1", { created: now, lastSeq: 500 })).streams;
    assert.deepEqual([one?.created, one?.counters?.lastSeq, one?.anew], [now, 500, null]);
  });

  it("LG-20: counts streams as the same if the same sequence has the same time", () => {
    const trace = (firstSeq: number, lastSeq: number, changes: Partial<HistoryTrace> = {}): HistoryTrace => {
      const at = (sequence: number): string => new Date(1_700_000_000_000 + sequence * 1_000).toISOString();
      const messages = lastSeq - firstSeq + 1;
      return { messages, firstSeq, lastSeq, firstTime: at(firstSeq), lastTime: at(lastSeq), ...changes };
    };
    assert.equal(isSameHistory(trace(1, 10), trace(1, 900)), true);
    assert.equal(isSameHistory(trace(1, 10), trace(5, 900)), true);
    assert.equal(isSameHistory(trace(1, 10), trace(1, 900, { firstTime: now })), false);
    assert.equal(isSameHistory(trace(1, 10), trace(5, 900, { firstTime: now })), false);
    for (const other of [null, trace(11, 20), trace(1, 0), trace(1, 10, { firstTime: null })]) {
      assert.equal(isSameHistory(trace(1, 10), other), null, JSON.stringify(other));
    }
  });

  it("LG-21: tells a stream that was emptied and refilled from one that went on", () => {
    const filled = (lastSeq: number, firstTime: string): ObservedStream => {
      const stream = replicated("ONE", ["+n1"], "n1", { lastSeq });
      const state = { messages: lastSeq, bytes: 100, firstSeq: 1, lastSeq, deleted: 0, firstTime, lastTime: now };
      return { ...stream, state };
    };
    const ledger = merged(emptyLedger, filled(500, "2026-01-01T01:00:00Z"));
    assert.deepEqual(kinds(ledger, filled(900, "2026-01-01T01:00:00Z")), []);
    assert.deepEqual(kinds(ledger, filled(900, "2026-01-01T11:00:00Z")), ["went-back"]);
    assert.equal(merged(ledger, filled(900, "2026-01-01T11:00:00Z")).streams[0]?.counters?.lastSeq, 500);
  });
});
