import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchClusterState, sketchPeer, sketchProbe, sketchStream } from "../../../test/support/sketch-cluster.ts";
import type { ObservedReplica, ObservedStream, Probe } from "../state/cluster-state.ts";
import { compareCounters } from "./compare-counters.ts";
import type { VerifiedStream } from "./verified-stream.ts";

const three = ["n1", "n2", "n3"];
const replica = (server: string, lastSeq = 10, messages = lastSeq, lost = 0): ObservedReplica => ({
  server,
  state: { messages, bytes: 100 * messages, firstSeq: 1, lastSeq, deleted: 0 },
  lost,
  leader: "n1",
});

function probeOf(replicas: ObservedStream["replicas"], changes: Partial<ObservedStream> = {}, servers = three): Probe {
  const stream = sketchStream("S", { peers: ["+n1", "+n2", "+n3"], leader: "n1" });
  return sketchProbe(servers, [{ ...stream, replicas, ...changes }]);
}
function compare(later: Probe, earlier: Probe | null = later): VerifiedStream {
  const stream = later.accounts[0]?.streams[0];
  assert.ok(stream);
  return compareCounters(sketchClusterState(later, earlier), stream);
}
const verdicts = ({ replicas }: VerifiedStream): object =>
  Object.fromEntries(replicas.map(({ server, verdict }) => [server, verdict]));

describe("compareCounters", () => {
  it("CV-01: proves equal counters, but not equal content", () => {
    const found = compare(probeOf(three.map((name) => replica(name))));
    assert.equal(found.verdict, "proven");
    assert.equal(found.content, null);
    assert.deepEqual(verdicts(found), { n1: "proven", n2: "proven", n3: "proven" });
  });

  it("finds a replica whose counters differ in both probes", () => {
    const found = compare(probeOf([replica("n1"), replica("n2", 10, 9), replica("n3")]));
    assert.equal(found.verdict, "damaged");
    assert.equal(found.reason, "n2 has 9 messages, but the leader has 10");
    assert.deepEqual(verdicts(found), { n1: "proven", n2: "damaged", n3: "proven" });
  });

  it("lets a replica keep messages that have expired, and no others", () => {
    const emptied = (server: string): ObservedReplica => {
      const one = replica(server, 10, 0);
      return { ...one, state: { ...one.state, firstSeq: 11 } };
    };
    const beside = (late: ObservedReplica): string => compare(probeOf([emptied("n1"), late, emptied("n3")])).verdict;
    assert.equal(beside({ ...replica("n2"), hasExpired: true }), "proven");
    assert.equal(beside(replica("n2")), "damaged");
  });

  it("CV-02: does not prove a stream from one probe, or while its counters change", () => {
    const whole = probeOf(three.map((name) => replica(name)));
    const off = (by: number): Probe => probeOf([replica("n1"), replica("n2", 10, 10 - by), replica("n3")]);
    assert.equal(compare(off(1), whole).verdict, "unproven");
    assert.equal(compare(off(1), null).verdict, "unproven");
    assert.equal(compare(off(1), off(2)).verdict, "unproven");
  });

  it("CV-02: tells a queue's acknowledgement in flight from a job that one replica keeps", () => {
    const queue = (server: string, firstSeq: number, lastSeq: number, messages: number): ObservedReplica => {
      const { state, ...rest } = replica(server, lastSeq, messages);
      return { ...rest, state: { ...state, firstSeq } };
    };
    const withExtraJob = (leaderFirst: number, replicaFirst: number): Probe => {
      const last = leaderFirst + 99;
      const inStep = ["n1", "n2"].map((server) => queue(server, leaderFirst, last, 100));
      return probeOf([...inStep, queue("n3", replicaFirst, last, 101)]);
    };
    assert.equal(compare(withExtraJob(30, 29), withExtraJob(10, 9)).verdict, "unproven");
    assert.equal(compare(withExtraJob(30, 9), withExtraJob(10, 9)).verdict, "damaged");
    assert.equal(compare(withExtraJob(30, 30), withExtraJob(10, 10)).verdict, "damaged");
  });

  it("finds a follower that has more than its leader, and lost messages", () => {
    const ahead = compare(probeOf([replica("n1", 0), replica("n2", 500), replica("n3", 0)]));
    assert.equal(ahead.reason, "n2 is at sequence 500, ahead of leader n1 at 0");
    const lost = compare(probeOf([replica("n1"), replica("n2"), replica("n3", 10, 10, 3)]), null);
    assert.equal(lost.reason, "n3 reports 3 lost messages");
  });

  it("finds a server that answers but lacks its replica in both probes", () => {
    const found = compare(probeOf([replica("n1"), replica("n2")]));
    assert.equal(found.reason, "n3 is online but has no replica of the stream");
    assert.equal(compare(probeOf([replica("n1"), replica("n2")]), null).verdict, "unproven");
  });

  it("does not prove a stream with a silent server, with no or two leaders, or without the system account", () => {
    const silent = compare(probeOf([replica("n1"), replica("n2")], {}, ["n1", "n2", "!n3"]));
    assert.equal(silent.verdict, "unproven");
    assert.match(silent.reason, /^no replica state received from n3/);
    const all = three.map((name) => replica(name));
    assert.match(compare(probeOf(all, { leader: null })).reason, /has no leader/);
    assert.match(compare(probeOf(all, { claimants: ["n1", "n2"] })).reason, /claim to be the leader \(n1, n2\)/);
    assert.match(compare(probeOf({ unseen: "no-system-credential" })).reason, /system account/);
  });
});

describe("counters that prove nothing", () => {
  const hidden = { unseen: "no-system-credential" } as const;

  it("are those of a replica that lags, even if they are equal", () => {
    const peers = (["+n1", "+n2", "~n3"] as const).map(sketchPeer);
    const found = compare(
      probeOf(
        three.map((name) => replica(name)),
        { peers },
      ),
    );
    assert.equal(found.verdict, "unproven");
    assert.deepEqual(verdicts(found), { n1: "proven", n2: "proven", n3: "unproven" });
  });

  it("are those of the leader alone, unless it is the only replica", () => {
    const single = { peers: [sketchPeer("+n1")] };
    assert.equal(compare(probeOf(hidden)).verdict, "unproven");
    assert.equal(compare(probeOf(hidden, { ...single, leader: null })).verdict, "unproven");
    assert.equal(compare(probeOf(hidden, { ...single, state: hidden })).verdict, "unproven");
    assert.equal(compare(probeOf(hidden, { peers: hidden })).verdict, "unproven");
    const { verdict, replicas } = compare(probeOf(hidden, single));
    assert.deepEqual([verdict, replicas[0]?.counted], ["proven", { messages: 10, firstSeq: 1, lastSeq: 10 }]);
  });

  it("are missing ones of the leader of a stream without peers", () => {
    assert.deepEqual(verdicts(compare(probeOf([], { peers: [] }))), { n1: "unproven" });
    assert.deepEqual(verdicts(compare(probeOf([], { peers: [], leader: null }))), {});
  });
});
