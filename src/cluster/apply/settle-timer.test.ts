import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { replicated, type Situation, sketchRequest, whole, withMeta } from "../../../test/support/sketch-situation.ts";
import { planCluster } from "../plan/plan-cluster.ts";
import type { Probe } from "../state/cluster-state.ts";
import { whatChanged } from "./probe-changes.ts";
import { SettleTimer, settleTimeoutMs } from "./settle-timer.ts";

/** Judges a situation at a time in ms. */
const judge = (timer: SettleTimer, situation: Situation, atMs: number): ReturnType<SettleTimer["judge"]> => {
  const request = sketchRequest(situation);
  return timer.judge(planCluster(request), request.clusterState.later, atMs);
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

describe("the wait for a cluster that is losing something", () => {
  it("CA-09: waits after a server died until that is certain, then continues", () => {
    const timer = new SettleTimer();
    assert.equal(planCluster(sketchRequest(struck)).outlook, "hold");
    assert.equal(judge(timer, three, 0), "settled");
    assert.equal(judge(timer, struck, 1_000), "wait");
    assert.equal(judge(timer, struck, 11_000), "wait");
    assert.equal(judge(timer, silent, 12_000), "settled");
    assert.equal(judge(timer, struck, 100_000), "wait", "another death has its own time");
  });

  it("CA-09: ends after a while, and the changes are reported", () => {
    const timer = new SettleTimer();
    judge(timer, three, 0);
    judge(timer, struck, 1_000);
    assert.equal(judge(timer, struck, 1_000 + settleTimeoutMs), "over");
    assert.deepEqual(timer.changes(probe(struck)), ["n3 stopped responding"]);
  });

  it("CA-09: waits for an account that briefly does not list its streams, instead of asking for a credential", () => {
    const mute: Situation = {
      ...three,
      later: (later) => ({
        ...later,
        accounts: later.accounts.map((account) => ({ ...account, inventory: { unseen: "no-answer" } as const })),
      }),
    };
    assert.equal(judge(new SettleTimer(), mute, 0), "settled", "it never did");
    const timer = new SettleTimer();
    judge(timer, three, 0);
    assert.equal(judge(timer, mute, 1_000), "wait");
    assert.deepEqual(timer.changes(probe(mute)), ["the streams of account APP can no longer be listed"]);
    assert.equal(judge(timer, three, 3_000), "settled");
    assert.equal(judge(timer, mute, 4_000), "wait");
    assert.equal(judge(timer, mute, 4_000 + settleTimeoutMs), "settled");
  });

  it("does not wait for servers that never answered", () => {
    const blind: Situation = {
      ...three,
      later: (later) => ({ ...later, sight: { ...later.sight, system: { unseen: "no-answer" } } }),
    };
    assert.equal(judge(new SettleTimer(), blind, 0), "over");
    const timer = new SettleTimer();
    judge(timer, three, 0);
    assert.equal(judge(timer, blind, 1_000), "wait");
    assert.deepEqual(timer.changes(probe(blind)), ["the servers stopped responding to system account requests"]);
  });

  it("CA-09: waits while the meta group elects, instead of treating it as a group without a leader", () => {
    const timer = new SettleTimer();
    judge(timer, three, 0);
    assert.equal(judge(timer, leaderless, 1_000), "wait");
    assert.equal(judge(timer, leaderless, 1_000 + settleTimeoutMs), "settled");
    assert.equal(judge(timer, leaderless, 2_000 + settleTimeoutMs), "settled");
    // A group that never had a leader during the run is not waited for.
    assert.equal(judge(new SettleTimer(), leaderless, 0), "settled");
  });

  it("reports silent servers, a new meta leader, and streams that lost their leader, but no deleted streams", () => {
    const streams = ["A", "B", "C", "D"].map((name) => replicated(name, ["+n1", "+n2"], "n1"));
    const before = probe({ servers: ["n1", "n2", "n3"], streams: [...streams, whole("GONE")] });
    const now = probe({
      servers: ["!n1", "n2", "n3"],
      streams: streams.map(({ name }) => replicated(name, ["-n1", "+n2"], null)),
    });
    assert.deepEqual(whatChanged(before, now), [
      "n1 stopped responding",
      "the meta leader changed from n1 to n2",
      "APP/A, APP/B, APP/C and 1 more became leaderless",
    ]);
    assert.deepEqual(whatChanged(before, before), []);
    assert.deepEqual(whatChanged(before, withMeta(before, { leader: null })), ["the meta group lost its leader (n1)"]);
  });
});
