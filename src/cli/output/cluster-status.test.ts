import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchClusterState, sketchProbe } from "../../../test/support/sketch-cluster.ts";
import { clusterStatus } from "../../cluster/diagnose/cluster-status.ts";
import { renderClusterStatus } from "./cluster-status.ts";

describe("the state of a cluster as text", () => {
  /** The first line for servers in these clusters. */
  const headline = (clusters: readonly string[]): string | undefined => {
    const probe = sketchProbe(["n1", "n2", "n3"], []);
    const servers = probe.servers.map((server, index) => ({ ...server, cluster: clusters[index] ?? "" }));
    const clusterState = sketchClusterState({ ...probe, servers });
    return renderClusterStatus(clusterStatus(clusterState), clusterState, { all: false, color: false }).split("\n")[0];
  };

  it("names the cluster, or all clusters that gateways join", () => {
    assert.equal(headline(["C", "C", "C"]), "ok    Cluster C, 0 streams");
    assert.equal(headline(["west", "east", "west"]), "ok    Clusters east and west, 0 streams");
    assert.equal(headline([]), "ok    Cluster, 0 streams");
  });
});
