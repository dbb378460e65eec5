import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchClusterState, sketchProbe } from "../../../test/support/sketch-cluster.ts";
import { withMeta } from "../../../test/support/sketch-health.ts";
import { type Situation, sketchRequest, three, whole } from "../../../test/support/sketch-situation.ts";
import { examine } from "../doctor/examine.ts";
import { describeMeta } from "../observe/describe-meta.ts";
import type { ServerView } from "../observe/system-view.ts";
import { planCluster } from "../plan/plan-cluster.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown, type Unknown } from "../state/known.ts";
import { clusterStatus } from "./cluster-status.ts";

/** What the status, the doctor and the plan report of three servers that all answer. */
function verdicts(changes: Partial<Situation>): readonly (string | undefined)[] {
  const request = sketchRequest({ servers: three, streams: [whole()], ...changes });
  const { light, meta } = clusterStatus(request.clusterState);
  const { findings } = examine(request.clusterState, { now: request.now });
  return [light, meta.state, findings.find(({ id }) => id === "D6")?.severity, planCluster(request).outlook];
}

const withInventory =
  (inventory: Unknown) =>
  (probe: Probe): Probe => ({ ...probe, accounts: probe.accounts.map((account) => ({ ...account, inventory })) });

const unavailable = withInventory({ unseen: "refused", detail: "JetStream system temporarily unavailable (10008)" });

describe("the health of the meta group", () => {
  it("requires a quorum, even if a server leads", () => {
    const meta = { size: 6, quorumNeeded: 4, peers: { unseen: "not-told" } } as const;
    assert.deepEqual(verdicts({}), ["green", "healthy", undefined, "whole"]);
    assert.deepEqual(verdicts({ meta }), ["red", "no-quorum", "critical", "wait"]);
    assert.deepEqual(verdicts({ meta: { ...meta, size: 5, quorumNeeded: 3 } }).slice(0, 2), ["yellow", "short"]);
  });

  it("requires a successful stream listing", () => {
    assert.deepEqual(verdicts({ later: unavailable }), ["yellow", "unavailable", "warning", "wait"]);
    const timeout = withInventory({ unseen: "no-answer" });
    assert.deepEqual(verdicts({ earlier: timeout, later: unavailable }), ["red", "unavailable", "critical", "wait"]);
    assert.equal(verdicts({ earlier: unavailable })[0], "green");
  });

  it("requires that listing without a system credential too", () => {
    const blind = { unseen: "no-system-credential" } as const;
    const accountOnly = (probe: Probe): Probe =>
      unavailable({ ...probe, servers: [], meta: blind, sight: { ...probe.sight, system: blind } });
    assert.equal(verdicts({ streams: [], earlier: accountOnly, later: accountOnly })[0], "red");
  });

  it("does not blame the cluster for a missing permission or credential", () => {
    assert.deepEqual(verdicts({ later: withInventory({ unseen: "forbidden" }) }).slice(0, 2), ["unknown", "healthy"]);
    assert.equal(verdicts({ later: withInventory({ unseen: "no-account-credential" }) })[0], "green");
  });

  it("counts the old names of renamed servers for the leader's quorum", () => {
    const leaderWith = (size: number): string | null => {
      const replicas = ["n2", "n3"].map((name) => ({ name, current: true }));
      const jsz = { meta_cluster: { leader: "n1", cluster_size: size, replicas } };
      const meta = describeMeta([{ ping: { server: { name: "n1" } }, jsz } as unknown as ServerView]);
      assert.ok(isKnown(meta));
      return meta.leader;
    };
    assert.deepEqual([3, 5, 6].map(leaderWith), ["n1", "n1", null]);
  });
});

describe("the light of the meta group", () => {
  const lightOf = (probe: Probe): string => {
    const { light, state } = clusterStatus(sketchClusterState(probe)).meta;
    return `${light} ${state}`;
  };

  it("is red without a leader, whatever else fails", () => {
    assert.equal(lightOf(withMeta({ leader: null })), "red no-leader");
    assert.equal(lightOf(unavailable(withMeta({ leader: null }))), "red no-leader");
  });

  it("is yellow if a second server claims to lead", () => {
    const claims = three.map((server) => ({ server, leader: server === "n3" ? "n3" : "n1", size: 3 }));
    assert.equal(lightOf(withMeta({ claims })), "yellow short");
  });

  it("is unknown if nobody reports it, unless the server is standalone", () => {
    const meta = { unseen: "not-told" } as const;
    assert.equal(lightOf(sketchProbe(three, [], { meta })), "unknown unknown");
    assert.equal(lightOf(sketchProbe(["n1"], [], { meta })), "green healthy");
  });
});
