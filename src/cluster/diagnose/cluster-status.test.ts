import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { decisionTable } from "../../../test/support/decision-table.ts";
import {
  type StreamSketch,
  sketchClusterState,
  sketchPeer,
  sketchProbe,
  sketchStream,
} from "../../../test/support/sketch-cluster.ts";
import { before, remembered, replicated, sketchRequest } from "../../../test/support/sketch-situation.ts";
import { examine } from "../doctor/examine.ts";
import type { ObservedConsumer, ObservedStream, Probe } from "../state/cluster-state.ts";
import { isKnown, type Unknown } from "../state/known.ts";
import { emptyLedger, type Ledger } from "../state/ledger.ts";
import { mergeLedger } from "../state/merge-ledger.ts";
import { allMadeAgain, clusterStatus, isPlainlyHealthy, vanishedStreams, withLostStreams } from "./cluster-status.ts";
import { replicaDifferences } from "./replica-differences.ts";

const three = ["n1", "n2", "n3"];
const good = sketchStream("GOOD", { peers: ["+n1", "+n2", "+n3"], leader: "n1" });
const healthy = sketchProbe(three, [good]);
const blind: Unknown = { unseen: "no-system-credential" };

const consumer = (name: string, leader: string | null): ObservedConsumer => ({
  name,
  durable: true,
  replicas: 3,
  storage: "file",
  ackPolicy: "explicit",
  leader,
  peers: [],
  delivered: 0,
  ackFloor: 0,
  ackPending: 0,
});

describe("clusterStatus", () => {
  it("is green if all is well", () => {
    const status = clusterStatus(sketchClusterState(healthy));
    assert.equal(status.light, "green");
    assert.equal(status.meta.reason, "leader n1, 3 of 3 members online (quorum: 2)");
    assert.equal(status.meta.slack, 1);
    assert.deepEqual(status.notSeen, []);
    assert.ok(isPlainlyHealthy(healthy));
  });

  it("is not green for an emptied cluster whose ledger knows streams, but is after a deletion on request", () => {
    const ledger = mergeLedger(emptyLedger, sketchClusterState(healthy));
    const told = (probe: Probe): readonly string[] => {
      const state = sketchClusterState(probe);
      const { light, streams } = clusterStatus(state, ledger, vanishedStreams(ledger, state));
      assert.equal(isPlainlyHealthy(probe, ledger), light === "green");
      return [light, ...streams.map(({ stream, state }) => `${stream} ${state}`)];
    };
    const deleted = sketchProbe(three, []);
    const wiped = { ...deleted, servers: deleted.servers.map((server) => ({ ...server, id: `new-${server.name}` })) };
    assert.deepEqual(told(deleted), ["green"]);
    assert.deepEqual(told(wiped), ["red", "GOOD gone"]);
    assert.deepEqual(told({ ...wiped, accounts: [] }), ["unknown", "GOOD unknown"], "with only the system account");
  });

  it("is not green if a stream with the same creation time holds less than before, even with healthy replicas", () => {
    const state = { messages: 0, bytes: 0, firstSeq: 0, lastSeq: 0, deleted: 0 };
    const replicas = [{ server: "n2", state, lost: 0, leader: "n2" }];
    const one = sketchStream("ONE", { peers: ["+n2"], leader: "n2" }, { state, replicas });
    const probe = sketchProbe(three, [good, one]);
    const ledger = { ...emptyLedger, streams: [remembered("ONE", ["n2"])] };
    assert.ok(isPlainlyHealthy(probe) && !isPlainlyHealthy(probe, ledger));
    const twice = sketchClusterState({ ...probe, takenAt: before(0) }, { ...probe, takenAt: before(12_000) });
    const [emptied, other] = clusterStatus(twice, ledger).streams;
    assert.deepEqual([emptied?.stream, emptied?.light, other?.light], ["ONE", "red", "green"]);
    assert.match(emptied?.reason ?? "", /^APP\/ONE lost sequences 1 to 500, /);
    // One probe alone may see it while it passes.
    assert.equal(clusterStatus(sketchClusterState(probe, null), ledger).streams[0]?.light, "yellow");
  });

  it("is red if every stream was created again, but not if only some were", () => {
    const anew = (name: string) => replicated(name, ["+n1"], "n1", { created: "2026-01-01T11:00:00Z", lastSeq: 7 });
    const lightOf = (...streams: ObservedStream[]): string => {
      const memory = streams.map(({ name }) => remembered(name, ["n1"]));
      const { clusterState, ledger } = sketchRequest({ servers: ["n1", "n2", "n3"], streams, memory });
      return withLostStreams(clusterStatus(clusterState, ledger), allMadeAgain(ledger, clusterState)).light;
    };
    assert.deepEqual(
      [
        lightOf(anew("A"), anew("B")),
        lightOf(anew("A")),
        lightOf(anew("A"), anew("B"), replicated("C", ["+n1"], "n1")),
      ],
      ["red", "green", "green"],
    );
  });

  it("takes no job that is in flight in both probes for a difference between replicas", () => {
    const queueAt = (lastSeq: number, firstSeq: number): ObservedStream => {
      const drained = { messages: 0, bytes: 0, firstSeq: lastSeq + 1, lastSeq, deleted: 0 };
      const states = { n1: drained, n2: { ...drained, messages: 1, bytes: 9, firstSeq } };
      const replicas = Object.entries(states).map(([server, state]) => ({ server, state, lost: 0, leader: "n1" }));
      return replicated("JOBS", ["+n1", "+n2"], "n1", { state: drained, replicas });
    };
    const count = (later: ObservedStream): number => replicaDifferences(queueAt(100, 100), later).length;
    assert.deepEqual([queueAt(140, 140), queueAt(140, 100), queueAt(100, 100)].map(count), [0, 1, 1]);
  });

  it("puts the worst first, with the servers' own reports", () => {
    const short = sketchStream("SHORT", { peers: ["+n1", "+n2", "xn3"], leader: "n1" });
    const lost = sketchStream("LOST", { peers: ["+n1", "-n3"] });
    const probe = sketchProbe(["n1", "n2", "!n3"], [short, lost]);
    assert.ok(isKnown(probe.meta));
    const peers = [sketchPeer("+n1"), sketchPeer("+n2"), sketchPeer("xn3")];
    const status = clusterStatus(sketchClusterState({ ...probe, meta: { ...probe.meta, peers } }));
    assert.deepEqual(
      status.streams.map(({ stream, light }) => [stream, light]),
      [
        ["LOST", "red"],
        ["SHORT", "yellow"],
      ],
    );
    assert.equal(status.servers[2]?.reason, "unreachable; marked offline");
    assert.equal(status.meta.light, "yellow");
    assert.match(status.meta.reason, /n3 is down; no fault tolerance left$/);
  });

  it("reports a removed server that is back, even if it says that it is healthy; so does the doctor", () => {
    assert.ok(isKnown(healthy.meta));
    const without = { ...healthy, meta: { ...healthy.meta, size: 2, peers: [sketchPeer("+n1"), sketchPeer("+n2")] } };
    const ledger = mergeLedger(emptyLedger, sketchClusterState(healthy));
    const removed: Ledger = {
      ...ledger,
      servers: ledger.servers.map((one) => (one.name === "n3" ? { ...one, removedAt: "2025-12-31T00:00:00Z" } : one)),
    };
    const told = (probe: Probe, known?: Ledger): readonly unknown[] => {
      const status = clusterStatus(sketchClusterState(probe), known);
      const n3 = status.servers.find(({ server }) => server === "n3");
      const { findings } = examine(sketchClusterState(probe), { now: probe.takenAt, ledger: known });
      const about = findings
        .filter(({ id }) => id === "D6" || id === "D14")
        .filter(({ evidence }) => evidence.some((line) => /^n3\b/.test(line)));
      const ids = about.map(({ id }) => id);
      return [n3?.light, n3?.reason.replace(/[:;,].*/, ""), status.returned, ids];
    };
    assert.deepEqual(told(without, removed), ["red", "was removed at 2025-12-31 00", ["n3"], ["D14"]]);
    assert.deepEqual(told(without), ["red", "runs JetStream outside the meta group", ["n3"], ["D6"]]);
    assert.deepEqual(told(healthy, removed), ["green", "healthy", [], ["D14"]]);
    assert.deepEqual(told(healthy, ledger), ["green", "healthy", [], []]);
    // Without a leader nobody says who is a member.
    const headless = { ...healthy, meta: { ...healthy.meta, leader: null, peers: { unseen: "not-told" } as const } };
    assert.equal(told(headless, removed)[0], "green");
  });

  it("is red if a stream works but one of its consumers does not", () => {
    const stream = { ...good, consumers: [consumer("billing", null), consumer("mail", "n2")] };
    const [status] = clusterStatus(sketchClusterState(sketchProbe(three, [stream]))).streams;
    assert.equal(status?.light, "red");
    assert.deepEqual(status?.leaderlessConsumers, ["billing"]);
    assert.match(status?.reason ?? "", /1 consumer without a leader$/);
  });

  it("does not call something a fault because it may not see it, but says so", () => {
    const probe: Probe = {
      ...sketchProbe([], [good]),
      sight: { system: blind, allServersAnswered: blind, account: "APP", others: [] },
      meta: blind,
    };
    const status = clusterStatus(sketchClusterState(probe, null));
    assert.deepEqual([status.light, status.meta.light], ["green", "unknown"]);
    assert.match(status.notSeen[0]?.hint ?? "", /--system-creds/);
  });

  it("knows a standalone server", () => {
    const alone = sketchStream("ONE", { peers: ["+n1"], leader: "n1" });
    const status = clusterStatus(
      sketchClusterState({ ...sketchProbe(["n1"], [alone]), meta: { unseen: "not-told" } }, null),
    );
    assert.deepEqual([status.light, status.meta.reason], ["green", "none (standalone server)"]);
  });

  it("says that the list of streams waits for the meta group's leader", () => {
    assert.ok(isKnown(healthy.meta));
    const meta = { ...healthy.meta, leader: null, whyNoLeader: "no reachable server reports a leader" };
    const accounts = [{ name: "APP", inventory: { unseen: "no-answer" } as const, streams: [good] }];
    const status = clusterStatus(sketchClusterState({ ...healthy, meta, accounts }));
    assert.equal(status.meta.light, "red");
    assert.match(status.notSeen[0]?.what ?? "", /^the stream list of account APP/);
    assert.match(status.notSeen[0]?.hint ?? "", /to elect a meta leader$/);
  });
});

describe("a stream with healthy replicas", () => {
  const other = sketchStream("OTHER", { peers: ["+n1"], leader: "n1" });
  const state = sketchClusterState(sketchProbe(three, [good, other]));
  const lightsOf = ({ light, streams }: ReturnType<typeof clusterStatus>): string =>
    [light, ...streams.map(({ stream, light }) => `${stream} ${light}`)].join(", ");
  const findings = [
    { account: "APP", stream: "GOOD", text: "differs" },
    { account: "BANK", stream: "OTHER", text: "differs" },
  ];

  it("is red if it is a mirror that differs from its origin", () => {
    assert.equal(lightsOf(clusterStatus(state, emptyLedger, [], findings)), "red, GOOD red, OTHER green");
  });

  it("is red if it was recreated after a loss", () => {
    const losses = findings as unknown as Parameters<typeof withLostStreams>[1];
    assert.equal(lightsOf(withLostStreams(clusterStatus(state), losses)), "red, GOOD red, OTHER green");
  });

  it("turns the cluster yellow if another account could not be opened", () => {
    const sight = {
      ...healthy.sight,
      unopened: [{ account: "BANK", reason: "refused", hint: "Check the user." }],
    } as unknown as Probe["sight"];
    assert.equal(clusterStatus(sketchClusterState({ ...healthy, sight })).light, "yellow");
  });
});

type Unfinished = NonNullable<ObservedStream["unfinished"]>;

function statusWith([kind, run, group]: readonly [Unfinished["kind"], Unfinished["run"], StreamSketch?]): string {
  const stream = {
    ...(group ? sketchStream("GOOD", group) : good),
    unfinished: { name: "GOOD", of: "GOOD", kind, run },
  };
  const [status] = clusterStatus(sketchClusterState(sketchProbe(three, [stream]))).streams;
  return `${status?.light} ${status?.state}`;
}

decisionTable("a stream with an unfinished restore", statusWith, {
  "is red if a killed restore has left it blocked": [["blocked", "killed"], "red blocked"],
  "is red if a killed restore has left it incomplete": [["half-made", "killed"], "red leftover"],
  "is yellow if it is only temporary": [["origin", "killed"], "yellow leftover"],
  "is yellow if the restore may be running": [["blocked", "unknown"], "yellow blocked"],
  "is green while the restore is running": [["blocked", "running"], "green healthy"],
  "is blocked even if it lacks a replica": [
    ["blocked", "killed", { peers: ["+n1", "+n2"], leader: "n1", replicas: 3 }],
    "red blocked",
  ],
  "keeps a worse state": [["blocked", "killed", { peers: ["+n1", "+n2", "+n3"] }], "red no-leader"],
});
