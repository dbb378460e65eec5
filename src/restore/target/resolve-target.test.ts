import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Choices } from "../plan/choices.ts";
import { addressLines } from "../plan/stream-address.ts";
import { type Destination, resolveTarget, type StreamToResolve } from "./resolve-target.ts";

const supercluster: Destination = {
  site: "prod",
  identity: "APP",
  defaultCluster: "east",
  clusters: new Set(["east", "west"]),
};
const eastOnly = { ...supercluster, clusters: new Set(["east"]) };

function resolve(stream: Partial<StreamToResolve>, destination = supercluster, choices: Partial<Choices> = {}) {
  const origin = { site: "prod", identity: "APP", stream: "ORDERS" };
  const orders = { name: "ORDERS", live: undefined, config: { name: "ORDERS" }, backupCluster: "west", origin };
  return resolveTarget({ ...orders, ...stream }, destination, { ifExists: "fail", ...choices });
}

describe("resolveTarget", () => {
  it("returns a missing stream to the cluster of its backup", () => {
    assert.deepEqual(resolve({}), {
      target: { site: "prod", domain: null, account: "APP", stream: "ORDERS", cluster: "west" },
      source: undefined,
      pinnedCluster: "west",
      warnings: [],
    });
  });

  it("leaves a live stream in its cluster", () => {
    const live = { config: { name: "ORDERS" }, cluster: { name: "east" } } as StreamInfo;
    const { target, source, pinnedCluster } = resolve({ live }, supercluster, { ifExists: "merge" });
    assert.deepEqual([source?.cluster, target.cluster, pinnedCluster], ["west", "east", "east"]);
  });

  it("warns if the home cluster is unavailable, except on another site", () => {
    const { target, pinnedCluster, warnings } = resolve({}, eastOnly);
    assert.deepEqual([target.cluster, pinnedCluster, warnings.length], ["east", undefined, 1]);
    assert.deepEqual(resolve({}, { ...eastOnly, site: "standby" }).warnings, []);
  });

  it("follows a placement and --cluster", () => {
    const placed = resolve({ config: { name: "ORDERS", placement: { cluster: "east" } } });
    const moved = resolve({}, eastOnly, { cluster: "east" });
    for (const { target, warnings } of [placed, moved]) assert.deepEqual([target.cluster, warnings], ["east", []]);
  });

  it("does not promise a cluster that placement tags choose", () => {
    const { target, warnings } = resolve({ config: { name: "ORDERS", placement: { tags: ["ssd"] } } });
    assert.equal(target.cluster, null);
    assert.match(warnings.join(), /--cluster west/);
  });

  it("takes the placement from --config, else from a live stream that stays, else from the backup", () => {
    const placedIn = (cluster: string) => ({ name: "ORDERS", placement: { cluster } });
    const stream = { config: placedIn("backup"), live: { config: placedIn("live") } as StreamInfo };
    const clusterWith = (choices: Partial<Choices>) => resolve(stream, supercluster, choices).target.cluster;
    assert.equal(clusterWith({ ifExists: "merge", config: placedIn("flag") }), "flag");
    assert.equal(clusterWith({ ifExists: "merge" }), "live");
    assert.equal(clusterWith({ ifExists: "skip" }), "live");
    assert.equal(clusterWith({ ifExists: "replace" }), "backup");
  });

  it("reports the source if any known part of the address differs", () => {
    for (const change of [{ site: "standby" }, { identity: "SHOP" }, { identity: "APP@edge" }])
      assert.equal(resolve({}, { ...supercluster, ...change }).source?.account, "APP");
    assert.equal(resolve({ name: "COPY" }).source?.stream, "ORDERS");
    assert.equal(resolve({}, { ...supercluster, identity: "" }).source, undefined);
    assert.equal(resolve({ backupCluster: undefined }).source, undefined);
  });

  it("pins a stream only among several clusters, and only to an available one", () => {
    assert.equal(resolve({ backupCluster: "east" }, eastOnly).pinnedCluster, undefined);
    assert.equal(resolve({ backupCluster: "north" }).pinnedCluster, undefined);
  });

  it("warns only about a stream that may leave a known home", () => {
    const config = { name: "ORDERS", placement: { tags: ["ssd"] } };
    assert.equal(resolve({ origin: undefined }, eastOnly).warnings.length, 1);
    assert.deepEqual(resolve({ backupCluster: undefined }).warnings, []);
    assert.deepEqual(resolve({ config, backupCluster: "east" }).warnings, []);
    assert.deepEqual(resolve({ config }, eastOnly).warnings, []);
  });

  it("names no cluster on a single server", () => {
    const single = { ...supercluster, defaultCluster: undefined, clusters: new Set<string>() };
    const { target, source, pinnedCluster, warnings } = resolve({}, single);
    assert.deepEqual([target.cluster, source, pinnedCluster, warnings], [null, undefined, undefined, []]);
  });
});

it("addressLines prints a location once, and its source only if that differs", () => {
  const inEast = resolve({ name: "LOGS", backupCluster: "east" });
  assert.deepEqual(addressLines([resolve({}), resolve({})]), ["Target: account APP, cluster west"]);
  assert.deepEqual(addressLines([resolve({}, { ...supercluster, identity: "APP@edge" }), inEast]), [
    "Source: account APP, cluster west",
    "Target: account APP, domain edge, cluster west (ORDERS)",
    "Target: account APP, cluster east (LOGS)",
  ]);
});
