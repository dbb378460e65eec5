import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { streamStep } from "../../../test/support/scripted-steps.ts";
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
