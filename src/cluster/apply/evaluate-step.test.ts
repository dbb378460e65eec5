import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { streamStep } from "../../../test/support/scripted-steps.ts";
import { sketchPeer } from "../../../test/support/sketch-cluster.ts";
import { consumer } from "../../../test/support/sketch-health.ts";
import {
  backup,
  remembered,
  replicated,
  type Situation,
  sketchRequest,
  unanswered,
} from "../../../test/support/sketch-situation.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { verifications } from "../plan/make-step.ts";
import { planCluster } from "../plan/plan-cluster.ts";
import { type View, viewOf } from "../plan/view.ts";
import type { ObservedStream } from "../state/cluster-state.ts";
import { evaluateStep } from "./evaluate-step.ts";

const viewIn = (situation: Situation): View => viewOf(sketchRequest(situation));
const stepIn = (situation: Situation, id: string): PlanStep => {
  const { steps } = planCluster(sketchRequest(situation));
  return steps.find((step) => step.id === id) ?? assert.fail(steps.map((step) => step.id).join());
};
const lacks = (id: string, before: Situation, now: Situation): readonly string[] =>
  evaluateStep(stepIn(before, id), viewIn(before), viewIn(now)).lacks;

const memory = [remembered("ORDERS", ["n1", "n2", "n3"]), remembered("ONE", ["n3"])];
const dead: Situation = {
  servers: ["n1", "n2", "!n3", "n4"],
  words: { gone: ["n3"] },
  streams: [replicated("ORDERS", ["+n1", "+n2", "-n3"], "n1"), unanswered("ONE")],
  memory,
  backups: [backup("ONE")],
};
const healed: Situation = {
  servers: ["n1", "n2", "n4"],
  streams: [replicated("ORDERS", ["+n1", "+n2", "+n4"], "n1"), unanswered("ONE")],
  memory,
};
const removal = "peer-remove:n3";

describe("the effect of a removal", () => {
  it("CA-02: is complete when the server has left every group and its streams are whole, without waiting for lost streams", () => {
    assert.deepEqual(lacks(removal, dead, healed), []);
    const { probes } = evaluateStep(stepIn(dead, removal), viewIn(dead), viewIn(healed));
    assert.equal(probes, 3);
  });

  it("is incomplete while the server is a member or a stream's peer", () => {
    assert.deepEqual(lacks(removal, dead, dead), [
      "n3 is still a member of the meta group",
      "n3 is still a peer of APP/ORDERS",
    ]);
  });

  it("is incomplete while a new replica is catching up, a stream has no leader, or a possible replica is missing", () => {
    const orders = (...args: Parameters<typeof replicated>) =>
      lacks(removal, dead, { ...healed, streams: [replicated(...args)] });
    assert.deepEqual(orders("ORDERS", ["+n1", "+n2", "~n4"], "n1"), [
      "the replica of APP/ORDERS on n4 is 30 entries behind",
    ]);
    assert.deepEqual(orders("ORDERS", ["+n1", "+n2", "+n4"], null), ["APP/ORDERS has no leader"]);
    assert.deepEqual(orders("ORDERS", ["+n1", "+n2"], "n1", { wanted: 3 }), ["APP/ORDERS has 2 of 3 peers"]);
    assert.deepEqual(
      lacks(removal, dead, {
        ...healed,
        servers: ["n1", "n2"],
        streams: [replicated("ORDERS", ["+n1", "+n2"], "n1", { wanted: 3 })],
      }),
      [],
    );
  });

  it("CA-09: does not wait for streams that another dead server affects, since the next plan handles them", () => {
    const struck = { ...healed, servers: ["n1", "n2", "!n4"] };
    const now = (leader: string | null, lastSeq = 500): Situation => {
      return { ...struck, streams: [replicated("ORDERS", ["+n1", "+n2", "-n4"], leader, { lastSeq, wanted: 2 })] };
    };
    assert.deepEqual(lacks(removal, dead, now("n1")), []);
    assert.deepEqual(lacks(removal, dead, now(null)), []);
    assert.deepEqual(lacks(removal, dead, now("n1", 0)), ["the last sequence of APP/ORDERS dropped from 500 to 0"]);
  });

  it("CA-02: is incomplete if a stream holds less than before, because an empty replica may have won", () => {
    const now = { ...healed, streams: [replicated("ORDERS", ["+n1", "+n2", "+n4"], "n4", { lastSeq: 0 })] };
    assert.deepEqual(lacks(removal, dead, now), ["the last sequence of APP/ORDERS dropped from 500 to 0"]);
  });

  it("is incomplete while a consumer has the server as a peer, or a durable one has no leader", () => {
    const withConsumer = (changes: Partial<typeof consumer>): readonly string[] => {
      const consumers = [{ ...consumer, ...changes }];
      return lacks(removal, dead, {
        ...healed,
        streams: [replicated("ORDERS", ["+n1", "+n2", "+n4"], "n1", { consumers })],
      });
    };
    const peers = [sketchPeer("+n1"), sketchPeer("-n3")];
    assert.deepEqual(withConsumer({ peers }), ["n3 is still a peer of consumer APP/ORDERS > billing"]);
    assert.deepEqual(withConsumer({ leader: null }), ["consumer APP/ORDERS > billing has no leader"]);
    assert.deepEqual(withConsumer({ peers: peers.slice(0, 1) }), []);
    assert.deepEqual(withConsumer({ leader: null, durable: false }), []);
  });

  it("is incomplete while a stream is being reconfigured, or has the server under only its name or its id", () => {
    const orders = (changes: Parameters<typeof replicated>[3]): string =>
      lacks(removal, dead, { ...healed, streams: [replicated("ORDERS", ["+n1", "+n2", "+n4"], "n1", changes)] }).join();
    assert.match(orders({ desired: { description: "moving" } as ObservedStream["desired"] }), /being reconfigured/);
    for (const unknown of [{ name: null }, { peer: "other" }])
      assert.match(orders({ peers: [sketchPeer("+n1"), { ...sketchPeer("-n3"), ...unknown }] }), /n3 is still a peer/);
  });

  it("is incomplete without a single meta leader", () => {
    const now: Situation = { ...healed, meta: { leader: null, whyNoLeader: "no server that answers knows a leader" } };
    assert.notDeepEqual(lacks(removal, dead, now), []);
  });
});

describe("the effect of a scale-down", () => {
  const below: Situation = {
    version: "2.10.27",
    servers: ["n1", "!n2", "!n3", "n4", "n5"],
    offline: ["n2", "n3"],
    words: { gone: ["n2", "n3"] },
    backups: [backup("ORDERS")],
    streams: [replicated("ORDERS", ["+n1", "-n2", "-n3"], null)],
    memory: [remembered("ORDERS", ["n1", "n2", "n3"])],
  };
  const id = "scale-down:APP/ORDERS";
  const now = (...args: Parameters<typeof replicated>): Situation => ({ ...below, streams: [replicated(...args)] });

  it("is complete when a living replica with all the data leads", () => {
    assert.deepEqual(lacks(id, below, now("ORDERS", ["+n1"], "n1")), []);
    assert.deepEqual(lacks(id, below, below), ["APP/ORDERS has no reachable leader"]);
  });

  it("is incomplete if a dead replica was kept, or messages are missing", () => {
    assert.deepEqual(lacks(id, below, now("ORDERS", ["-n2"], null)), ["APP/ORDERS has no reachable leader"]);
    assert.deepEqual(lacks(id, below, now("ORDERS", ["+n1"], "n1", { lastSeq: 0 })), [
      "the last sequence of APP/ORDERS dropped from 500 to 0",
    ]);
  });
});

describe("the effect of a deletion", () => {
  const id = "delete-stub:APP/ONE";
  const stub: Situation = {
    servers: ["n1", "n2", "n4"],
    streams: [replicated("ONE", ["+n2"], "n2", { lastSeq: 0 })],
    memory: [remembered("ONE", ["n3"])],
    backups: [backup("ONE")],
  };

  it("is complete only when a complete list of the account lacks the stream", () => {
    const gone = { ...stub, streams: [] };
    assert.deepEqual(lacks(id, stub, gone), []);
    assert.deepEqual(lacks(id, stub, stub), ["APP/ONE still exists"]);
    const blind: Situation["later"] = (probe) => ({
      ...probe,
      accounts: probe.accounts.map((account) => ({ ...account, inventory: { unseen: "no-answer" } as const })),
    });
    assert.deepEqual(lacks(id, stub, { ...gone, later: blind }), ["cannot list the streams of account APP"]);
  });
});

describe("the postconditions of a stream's step", () => {
  const servers = ["n1", "n2", "n3", "n4"];
  const original = replicated("ORDERS", ["+n1", "+n2", "+n3"], "n1");
  const moved = (changes: Parameters<typeof replicated>[3] = {}) =>
    replicated("ORDERS", ["+n1", "+n2", "+n4"], "n1", changes);
  const leaderless = replicated("ORDERS", ["+n1", "+n2", "+n4"], null);
  const oneShort = moved({ lastSeq: 499 });
  const withHole = moved({ state: { messages: 499, bytes: 1, firstSeq: 1, lastSeq: 500, deleted: 1 } });
  const lagging = replicated("ORDERS", ["+n1", "+n2", "~n4"], "n1");
  const twoPeers = replicated("ORDERS", ["+n1", "+n2"], "n1", { wanted: 3 });
  const cases = [
    ["move", verifications.replicasCurrent, 3, [original, oneShort, lagging, leaderless, twoPeers]],
    ["peer-remove", verifications.replicasCurrent, 3, [original, oneShort]],
    ["peer-remove", verifications.peerDropped, 3, [original, oneShort, leaderless]],
    ["scale-down", verifications.survivorLeads, 1, [oneShort, withHole, moved({ wanted: 4 })]],
    ["evacuate", verifications.serverEmpty, 3, [original, lagging, moved({ replicas: original.replicas })]],
    ["step-down", verifications.leaderStable, 3, [leaderless, lagging]],
    ["restore", verifications.contentEqual, 1, [leaderless, lagging, moved({ name: "ORDERS2" })]],
  ] as const;
  for (const [kind, verify, probes, unfinished] of cases) {
    it(`${kind}: ${verify.done}`, () => {
      const step = streamStep(kind, "ORDERS", {
        verify,
        target: { server: "n3" },
        arguments: { lastSeq: 500, replicas: 3 },
      });
      const evaluate = (stream: typeof original) =>
        evaluateStep(step, viewIn({ servers, streams: [original] }), viewIn({ servers, streams: [stream] }));
      assert.deepEqual(evaluate(moved()), { lacks: [], probes, copying: false });
      for (const [index, stream] of unfinished.entries())
        assert.notDeepEqual(evaluate(stream).lacks, [], `case ${index}`);
    });
  }
});

describe("a step is unfinished", () => {
  const servers = ["n1", "n2", "n3", "n4"];
  type Stream = ReturnType<typeof replicated>;
  const orders = (changes: Parameters<typeof replicated>[3] = {}): Stream =>
    replicated("ORDERS", ["+n1", "+n2", "+n4"], "n1", changes);
  const lagging = (name: string): Stream => replicated(name, ["+n1", "+n2", "~n4"], "n1");
  const evaluate = (changes: Parameters<typeof streamStep>[2], now: Partial<Situation>) =>
    evaluateStep(
      streamStep("move", "ORDERS", changes),
      viewIn({ servers, streams: [orders()] }),
      viewIn({ servers, streams: [orders()], ...now }),
    );

  it("while the meta group has no leader", () => {
    const step = { verify: { ...verifications.leaderStable, done: "one-meta-leader" } } as const;
    assert.deepEqual(evaluate(step, {}).lacks, []);
    assert.equal(evaluate(step, { meta: { leader: null, whyNoLeader: "election" } }).lacks.length, 1);
  });

  it("while its consumer is missing or has no leader", () => {
    const step = { verify: verifications.leaderStable, target: { consumer: "billing" } };
    const withConsumer = (name: string, leader: string | null): Partial<Situation> => ({
      streams: [
        replicated("A", ["+n1"], "n1", { consumers: [consumer] }),
        orders({ consumers: [{ ...consumer, name, leader }] }),
      ],
    });
    assert.deepEqual(evaluate(step, withConsumer("billing", "n1")).lacks, []);
    for (const now of [withConsumer("billing", null), withConsumer("other", "n1"), { streams: [] }])
      assert.deepEqual(evaluate(step, now).lacks, ["consumer billing has no leader"]);
  });

  it("while its stream is being moved", () => {
    const moving = orders({ desired: { description: "moving" } as Stream["desired"] });
    for (const verify of [verifications.replicasCurrent, verifications.serverEmpty]) {
      const { lacks, copying } = evaluate({ verify, target: { server: "n3" } }, { streams: [moving] });
      assert.match(lacks.join(), /is being moved/);
      assert.equal(copying, true);
    }
  });

  it("while a replica is missing for which a server has room, or whose count the step sets", () => {
    const streams = [replicated("ORDERS", ["+n1", "+n2"], "n1", { wanted: 3 })];
    const lacksWith = (replicas: number | null, servers: readonly string[]): readonly string[] =>
      evaluate({ verify: verifications.replicasCurrent, arguments: { replicas } }, { streams, servers }).lacks;
    assert.deepEqual(lacksWith(null, servers), ["APP/ORDERS has 2 of 3 peers"]);
    assert.deepEqual(lacksWith(4, ["n1", "n2"]), ["APP/ORDERS has 2 of 4 peers"]);
    assert.deepEqual(lacksWith(null, ["n1", "n2"]), []);
  });

  it("while its stream does not report its state", () => {
    const streams = [orders({ state: { unseen: "no-answer" }, replicas: [] })];
    for (const verify of [verifications.peerDropped, verifications.survivorLeads])
      assert.equal(evaluate({ verify }, { streams }).lacks.length, 1);
  });

  it("and copies data only if a replica of its own stream is catching up", () => {
    const step = { verify: verifications.replicasCurrent, target: { server: "n1" } };
    assert.equal(evaluate(step, { streams: [orders(), lagging("OTHER")] }).copying, false);
    assert.equal(evaluate(step, { streams: [lagging("ORDERS"), replicated("A", ["+n1"], "n1")] }).copying, true);
    assert.equal(evaluate(step, { streams: [replicated("ORDERS", ["+n1", "+n2", "xn4"], "n1")] }).copying, false);
  });
});
