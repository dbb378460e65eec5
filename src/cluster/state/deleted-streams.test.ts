import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchClusterState, sketchProbe, sketchServer, sketchStream } from "../../../test/support/sketch-cluster.ts";
import type { ObservedServer, ObservedStream, Probe } from "./cluster-state.ts";
import { emptyLedger, type Ledger } from "./ledger.ts";
import { mergeLedger } from "./merge-ledger.ts";
import { regressions } from "./regressions.ts";

const three = ["n1", "n2", "n3"];
const on = (name: string, server: string, changes: Partial<ObservedStream> = {}): ObservedStream =>
  sketchStream(name, { peers: [`+${server}`], leader: server }, changes);
const JOB = on("JOB", "n2");
const A = on("A", "n1");
const B = on("B", "n2");
const C = on("C", "n3");
const nothing = { messages: 0, bytes: 0, firstSeq: 0, lastSeq: 0, deleted: 0 };

const probeOf = (
  minute: number,
  streams: readonly ObservedStream[],
  servers: readonly ObservedServer[] | null = null,
): Probe =>
  sketchProbe(three, streams, {
    takenAt: `2026-01-01T00:0${minute}:00.000Z`,
    servers: servers ?? three.map((name) => sketchServer(name)),
  });
/** What is remembered after these probes. */
const after = (...probes: readonly Probe[]): Ledger =>
  probes.reduce((ledger, probe) => mergeLedger(ledger, sketchClusterState(probe)), emptyLedger);
/** Streams that are missed where they are not there. */
const names = ({ streams }: Ledger): readonly string[] =>
  streams.filter(({ goneOnRequestAt }) => goneOnRequestAt == null).map(({ name }) => name);

describe("a stream that somebody deleted", () => {
  it("LG-10: is forgotten if every server that answers has been running since it was last seen", () => {
    assert.deepEqual(names(after(probeOf(1, [A, B, C, JOB]), probeOf(2, [A, B, C]))), ["A", "B", "C"]);
  });

  it("counts as missing if a person asks to restore it, and is forgotten after a week", () => {
    const gone = probeOf(2, [A, B, C]);
    const ledger = after(probeOf(1, [A, B, C, JOB]), gone);
    assert.deepEqual(regressions(ledger, sketchClusterState(gone)), []);
    const [missed] = regressions(ledger, sketchClusterState(gone), ["APP/JOB"]);
    assert.deepEqual([missed?.kind, missed?.stream, missed?.certain], ["vanished", "JOB", true]);
    const later = mergeLedger(ledger, sketchClusterState({ ...gone, takenAt: "2026-01-08T00:03:00.000Z" }));
    assert.equal(later.streams.length, 3);
  });

  it("is remembered while servers still list it", () => {
    const unknown = { unseen: "no-answer" } as const;
    const trace = on("JOB", "n2", { answer: { kind: "not-found" }, created: unknown, leader: unknown, state: unknown });
    const gone = probeOf(3, [A, B, C]);
    const ledger = after(probeOf(1, [A, B, C, JOB]), probeOf(2, [A, B, C, trace]), gone);
    const [missed] = regressions(ledger, sketchClusterState(gone), ["APP/JOB"]);
    assert.deepEqual([missed?.kind, missed?.stream, missed?.certain], ["vanished", "JOB", true]);
  });

  it("gets a new entry if it was created again", () => {
    const again = on("JOB", "n1", { created: "2026-01-01T00:01:30Z" });
    const [job] = after(probeOf(1, [A, B, C, JOB]), probeOf(2, [again, A, B, C])).streams.filter(
      ({ name }) => name === "JOB",
    );
    assert.deepEqual([job?.created, job?.anew], ["2026-01-01T00:01:30Z", null]);
  });

  it("is remembered if a server was started since, because servers lose streams when they start", () => {
    const restarted = three.map((name) => sketchServer(name, name === "n3" ? { id: "ID-n3-anew" } : {}));
    const ledger = after(
      probeOf(1, [A, B, C, JOB]),
      probeOf(2, [A, B, C], restarted),
      probeOf(3, [A, B, C], restarted),
    );
    assert.deepEqual(names(ledger), ["A", "B", "C", "JOB"]);
  });

  it("is still remembered after looks at another stream of its name", () => {
    const anew = [A, B, C, on("JOB", "n2", { created: "2026-01-01T00:01:30Z" })];
    const restarted = three.map((name) => sketchServer(name, { id: `ID-${name}-anew` }));
    const [job] = after(
      probeOf(1, [A, B, C, JOB]),
      probeOf(2, anew, restarted),
      probeOf(3, anew, restarted),
      probeOf(4, anew, restarted),
    ).streams.filter(({ name }) => name === "JOB");
    assert.deepEqual([job?.created, job?.anew?.created], ["2026-01-01T00:00:00Z", "2026-01-01T00:01:30Z"]);
  });

  it("is remembered if no server that had it answers", () => {
    const without = ["n1", "!n2", "n3"].map((name) => sketchServer(name));
    assert.deepEqual(names(after(probeOf(1, [A, C, B, JOB]), probeOf(2, [A, C], without))), ["A", "B", "C", "JOB"]);
  });

  it("is remembered if its account does not list its streams", () => {
    const blind = probeOf(2, [A, B, C]);
    const accounts = blind.accounts.map((one) => ({ ...one, inventory: { unseen: "no-answer" } as const }));
    assert.deepEqual(names(after(probeOf(1, [A, B, C, JOB]), { ...blind, accounts })), ["A", "B", "C", "JOB"]);
  });

  it("is remembered if half of all streams with messages vanished at once, which is no ordinary deletion", () => {
    assert.deepEqual(names(after(probeOf(1, [A, B, C, JOB]), probeOf(2, [A, B]))), ["A", "B", "C", "JOB"]);
    const empty = [on("C", "n3", { state: nothing }), on("JOB", "n2", { state: nothing })];
    assert.deepEqual(names(after(probeOf(1, [A, B, ...empty]), probeOf(2, [A, B]))), ["A", "B"]);
  });
});
