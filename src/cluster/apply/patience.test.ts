import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { replicated, type Situation, sketchRequest, whole, withMeta } from "../../../test/support/sketch-situation.ts";
import { planCluster } from "../plan/plan-cluster.ts";
import type { Probe } from "../state/cluster-state.ts";
import { Patience, patienceMs } from "./patience.ts";
import { whatChanged } from "./what-changed.ts";

/** Judges a situation at a time in ms. */
const judge = (patience: Patience, situation: Situation, atMs: number): ReturnType<Patience["judge"]> => {
  const request = sketchRequest(situation);
  return patience.judge(planCluster(request), request.clusterState.later, atMs);
};
const probe = (situation: Situation): Probe => sketchRequest(situation).clusterState.later;

const three: Situation = { servers: ["n1", "n2", "n3"], streams: [whole()] };
/** n3 was just killed, and its leader heard from it a moment ago. */
const struck: Situation = { servers: ["n1", "n2", "!n3"], silentMs: 4_000, streams: [whole()] };
const silent: Situation = {
  servers: ["n1", "n2", "!n3"],
  streams: [replicated("ORDERS", ["+n1", "+n2", "-n3"], "n1")],
};
const leaderless: Situation = {
  servers: ["n1", "!n2", "!n3"],
  streams: [replicated("ORDERS", ["+n1", "-n2", "-n3"], null)],
};

describe("the patience with a cluster that is losing something", () => {
  it("CA-09: waits after a server died until that is certain, then continues", () => {
    const patience = new Patience();
    assert.equal(planCluster(sketchRequest(struck)).outlook, "hold");
    assert.equal(judge(patience, three, 0), "settled");
    assert.equal(judge(patience, struck, 1_000), "wait");
    assert.equal(judge(patience, struck, 11_000), "wait");
    assert.equal(judge(patience, silent, 12_000), "settled");
    assert.equal(judge(patience, struck, 100_000), "wait", "another death has its own time");
  });

  it("CA-09: ends after a while, and the changes are reported", () => {
    const patience = new Patience();
    judge(patience, three, 0);
    judge(patience, struck, 1_000);
    assert.equal(judge(patience, struck, 1_000 + patienceMs), "over");
    assert.deepEqual(patience.changes(probe(struck)), ["n3 no longer answers"]);
  });

  it("CA-09: waits for an account that briefly does not list its streams, instead of asking for a credential", () => {
    const mute: Situation = {
      ...three,
      later: (later) => ({
        ...later,
        accounts: later.accounts.map((account) => ({ ...account, inventory: { unseen: "no-answer" } as const })),
      }),
    };
    assert.equal(judge(new Patience(), mute, 0), "settled", "it never did");
    const patience = new Patience();
    judge(patience, three, 0);
    assert.equal(judge(patience, mute, 1_000), "wait");
    assert.deepEqual(patience.changes(probe(mute)), ["account APP no longer lists its streams"]);
    assert.equal(judge(patience, three, 3_000), "settled");
    assert.equal(judge(patience, mute, 4_000), "wait");
    assert.equal(judge(patience, mute, 4_000 + patienceMs), "settled");
  });

  it("does not wait for servers that never answered", () => {
    const blind: Situation = {
      ...three,
      later: (later) => ({ ...later, sight: { ...later.sight, system: { unseen: "no-answer" } } }),
    };
    assert.equal(judge(new Patience(), blind, 0), "over");
    const patience = new Patience();
    judge(patience, three, 0);
    assert.equal(judge(patience, blind, 1_000), "wait");
    assert.deepEqual(patience.changes(probe(blind)), ["the servers no longer answer on the system account"]);
  });

  it("CA-09: waits while the meta group elects, instead of treating it as a group without a leader", () => {
    const patience = new Patience();
    judge(patience, three, 0);
    assert.equal(judge(patience, leaderless, 1_000), "wait");
    assert.equal(judge(patience, leaderless, 1_000 + patienceMs), "settled");
    assert.equal(judge(patience, leaderless, 2_000 + patienceMs), "settled");
    // A group that never had a leader during the run is not waited for.
    assert.equal(judge(new Patience(), leaderless, 0), "settled");
  });

  it("reports silent servers, a new meta leader, and streams that lost their leader, but no deleted streams", () => {
    const streams = ["A", "B", "C", "D"].map((name) => replicated(name, ["+n1", "+n2"], "n1"));
    const before = probe({ servers: ["n1", "n2", "n3"], streams: [...streams, whole("GONE")] });
    const now = probe({
      servers: ["!n1", "n2", "n3"],
      streams: streams.map(({ name }) => replicated(name, ["-n1", "+n2"], null)),
    });
    assert.deepEqual(whatChanged(before, now), [
      "n1 no longer answers",
      "the meta leader was n1, and is now n2",
      "streams that lost their leader: APP/A, APP/B, APP/C and 1 more",
    ]);
    assert.deepEqual(whatChanged(before, before), []);
    assert.deepEqual(whatChanged(before, withMeta(before, { leader: null })), ["the meta group lost its leader n1"]);
  });
});
