import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchClusterState, sketchPeer, sketchProbe, sketchStream } from "../../../test/support/sketch-cluster.ts";
import type { PeerHealth } from "../../jetstream/replica-lag.ts";
import type { ObservedReplica, ObservedStream, Sight } from "../state/cluster-state.ts";
import { isKnown, type Unknown } from "../state/known.ts";
import { diagnoseStream, diagnoseStreams, type StreamState } from "./diagnose-stream.ts";

const three = ["n1", "n2", "n3"];
const oneDown = ["n1", "n2", "!n3"];
const twoDown = ["n1", "!n2", "!n3"];
const whole = { peers: ["+n1", "+n2", "+n3"], leader: "n1" } as const;
const unseen: Unknown = { unseen: "no-answer" };
/** A stream whose INFO was not answered. */
const dead: Partial<ObservedStream> = {
  answer: { kind: "timeout" },
  config: unseen,
  leader: unseen,
  claimants: [],
  peers: unseen,
  state: unseen,
};
const settings = sketchStream("S", whole).config;
const replica = (server: string): ObservedReplica => ({
  server,
  state: { messages: 10, bytes: 100, firstSeq: 1, lastSeq: 10, deleted: 0 },
  lost: 0,
  leader: null,
});
const blind: Sight = {
  system: { unseen: "no-system-credential" },
  allServersAnswered: { unseen: "no-system-credential" },
  account: "APP",
  others: [],
};

interface Case {
  readonly title: string;
  readonly servers?: readonly string[];
  readonly stream: ObservedStream;
  readonly sight?: Sight;
  readonly state: StreamState;
  readonly reason: RegExp;
}

const cases: readonly Case[] = [
  { title: "all up", stream: sketchStream("S", whole), state: "healthy", reason: /^3 replicas, all current$/ },
  {
    title: "R1 up",
    stream: sketchStream("S", { peers: ["+n2"], leader: "n2" }),
    state: "healthy",
    reason: /^1 replica on n2$/,
  },
  {
    title: "one is behind",
    stream: sketchStream("S", { peers: ["+n1", "~n2", "+n3"], leader: "n1" }),
    state: "short",
    reason: /^n2 is lagging$/,
  },
  {
    title: "one is down, and its leader does not know it yet",
    servers: oneDown,
    stream: sketchStream("S", whole),
    state: "short",
    reason: /^n3 is down \(no fault tolerance left\)$/,
  },
  {
    title: "one was removed and not replaced",
    stream: sketchStream("S", { peers: ["+n1", "+n2"], leader: "n1", replicas: 3 }),
    state: "short",
    reason: /^only 2 of 3 replicas assigned$/,
  },
  {
    title: "a move of a server before 2.15",
    stream: sketchStream("S", { peers: ["+n1", "+n2"], leader: "n1", replicas: 1 }),
    state: "short",
    reason: /^move in progress \(2 replicas, 1 configured\)$/,
  },
  {
    title: "a move of 2.15",
    stream: sketchStream("S", whole, {
      desired: { peers: ["n4"], type: "catchup", description: "waiting for peer to catch up before adding it" },
    }),
    state: "short",
    reason: /^peer change in progress: waiting for peer to catch up/,
  },
  {
    title: "the leader is alone and does not know it yet",
    servers: twoDown,
    stream: sketchStream("S", whole),
    state: "no-quorum",
    reason: /^1 of 3 replicas online \(quorum: 2\); down: n2 and n3$/,
  },
  {
    title: "a follower answers for a group without a leader",
    servers: twoDown,
    stream: sketchStream("S", { peers: ["+n1", "-n2", "-n3"] }),
    state: "no-quorum",
    reason: /^1 of 3 replicas online/,
  },
  {
    title: "R2 that lost one",
    servers: oneDown,
    stream: sketchStream("S", { peers: ["+n1", "-n3"] }),
    state: "no-quorum",
    reason: /^1 of 2 replicas online \(quorum: 2\); down: n3$/,
  },
  {
    title: "all are up and nobody leads",
    stream: sketchStream("S", { peers: ["+n1", "+n2", "+n3"] }),
    state: "no-leader",
    reason: /^3 of 3 replicas online, but no leader is elected$/,
  },
  {
    title: "no answer, and the servers tell of their replicas",
    servers: twoDown,
    stream: sketchStream("S", {}, { ...dead, config: settings, replicas: [replica("n1")] }),
    state: "no-quorum",
    reason: /^1 of 3 replicas online/,
  },
  {
    title: "R1 on a dead server",
    servers: oneDown,
    stream: sketchStream("S", {}, { ...dead, replicas: [] }),
    state: "gone",
    reason: /^stored only on unreachable server n3$/,
  },
  {
    title: "R1 on one of two dead servers",
    servers: twoDown,
    stream: sketchStream("S", {}, { ...dead, replicas: [] }),
    state: "gone",
    reason: /^stored only on an unreachable server \(n2 or n3\)/,
  },
  {
    title: "the cluster says offline, without a system credential",
    stream: sketchStream("S", {}, { ...dead, answer: { kind: "offline", detail: "stream is offline" } }),
    sight: blind,
    state: "gone",
    reason: /are on offline servers$/,
  },
  {
    title: "no answer, without a system credential",
    stream: sketchStream("S", {}, dead),
    sight: blind,
    state: "unknown",
    reason: /^the stream did not respond\. Pass system account credentials/,
  },
  {
    title: "two leaders",
    stream: sketchStream("S", whole, { claimants: ["n1", "n3"] }),
    state: "unknown",
    reason: /^n1 and n3 each claim leadership/,
  },
  {
    title: "all servers answer and none holds it",
    stream: sketchStream("S", {}, { ...dead, replicas: [] }),
    state: "unknown",
    reason: /not found on any server/,
  },
];

describe("diagnoseStream", () => {
  for (const { title, servers = three, stream, sight, state, reason } of cases) {
    it(`${title}: ${state}`, () => {
      const probe = sketchProbe(servers, [stream], sight ? { sight } : {});
      const verdict = diagnoseStream(stream, probe);
      assert.equal(verdict.state, state, verdict.reason);
      assert.match(verdict.reason, reason);
    });
  }

  it("calls a follower behind if it lacks more than the messages in flight", () => {
    const stream = sketchStream("S", whole);
    const stateWith = (standing: PeerHealth): StreamState => {
      const peers = whole.peers.map((sketch) => ({ ...sketchPeer(sketch), ...(sketch === "+n2" ? { standing } : {}) }));
      return diagnoseStream({ ...stream, peers }, sketchProbe(three, [])).state;
    };
    // Seen on healthy streams that took thousands of messages a second.
    assert.equal(stateWith({ current: false, offline: false, activeMs: 7, lag: 1 }), "healthy");
    assert.equal(stateWith({ current: false, offline: false, activeMs: 7, lag: 5_000 }), "short");
    // Seen of a replica that was being made.
    assert.equal(stateWith({ current: false, offline: false, activeMs: null, lag: 12 }), "short");
    assert.equal(stateWith({ current: false, offline: false, activeMs: 9_000, lag: 1 }), "short");
  });

  it("uses the leader's report if the servers cannot be asked", () => {
    const stream = sketchStream("S", { peers: ["+n1", "+n2", "-n3"], leader: "n1" });
    const probe = sketchProbe([], [stream], { sight: blind });
    const { state, down } = diagnoseStream(stream, probe);
    assert.deepEqual({ state, down }, { state: "short", down: ["n3"] });
  });

  it("counts a ghost as down", () => {
    const stream = sketchStream("S", whole);
    const ghost = { name: null, peer: "44jzkV9D", standing: { unseen: "not-told" } } as const;
    const peers = [...(stream.peers as []), ghost];
    const verdict = diagnoseStream({ ...stream, peers }, sketchProbe(three, []));
    assert.deepEqual(verdict.down, ["an unknown peer (44jzkV9D)"]);
  });
});

describe("diagnoseStreams", () => {
  it("says whether both probes agree", () => {
    const good = sketchProbe(three, [sketchStream("S", whole)]);
    const bad = sketchProbe(oneDown, [sketchStream("S", whole)]);
    const settled = [sketchClusterState(bad), sketchClusterState(bad, good), sketchClusterState(bad, null)].map(
      (clusterState) => diagnoseStreams(clusterState)[0]?.settled,
    );
    assert.deepEqual(settled, [true, false, null]);
  });

  it("does not call a stream lost while a server does not list its streams", () => {
    const probe = sketchProbe(oneDown, [sketchStream("S", {}, { ...dead, replicas: [] })]);
    const servers = probe.servers.map((server) => {
      const { jetstream } = server;
      return server.name === "n1" && isKnown(jetstream)
        ? { ...server, jetstream: { ...jetstream, streams: unseen } }
        : server;
    });
    const [stream = assert.fail()] = probe.accounts[0]?.streams ?? [];
    const { state, reason } = diagnoseStream(stream, { ...probe, servers });
    assert.deepEqual([state, reason], ["unknown", "no response from the stream, and no stream list from n1"]);
  });
});

it("a stream with a leader is not healthy while its configuration or its replicas are unknown", () => {
  for (const hidden of [{ config: unseen }, { peers: unseen }]) {
    const probe = sketchProbe(three, [sketchStream("S", whole, hidden)]);
    assert.equal(diagnoseStreams(sketchClusterState(probe))[0]?.state, "unknown");
  }
});
