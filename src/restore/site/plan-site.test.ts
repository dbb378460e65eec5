import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Host } from "../../jetstream/accounts/read-hosts.ts";
import { OriginFinder } from "../target/find-origins.ts";
import { planCapacity } from "./plan-capacity.ts";
import { planSiteSteps } from "./plan-steps.ts";

describe("the origin of a copy", () => {
  const jwtOf = (...imports: object[]): string =>
    `e30.${Buffer.from(JSON.stringify({ nats: { imports } })).toString("base64url")}.`;
  const streams = ["A@hub", "A@leaf", "B@hub", "C@hub"].map((account) => ({ account, stream: "S" }));
  const find = (api: string, jwts: Record<string, string | null>): readonly string[] => {
    const accounts = Object.entries(jwts).map(([id, jwt]) => ({ id, jwt }));
    return new OriginFinder(accounts, streams).find(
      { account: "C@hub", stream: "COPY" },
      { name: "S", external: { api } },
    );
  };
  const service = (account: string, subject: string, more: object): object => ({
    type: "service",
    account,
    subject,
    ...more,
  });

  it("is found through each form of an import", () => {
    for (const [one, expected] of [
      [service("A", "$JS.API.CONSUMER.>", { local_subject: "a.API.CONSUMER.>" }), "A@hub/S"],
      [service("B", "$JS.>", { local_subject: "a.>" }), "B@hub/S"],
      [service("A", "$JS.leaf.API.>", { local_subject: "a.API.>" }), "A@leaf/S"],
      [service("A", "$JS.API.CONSUMER.CREATE.*", { local_subject: "a.API.CONSUMER.CREATE.$1" }), "A@hub/S"],
      [service("B", "$JS.API.CONSUMER.CREATE.S.>", { local_subject: "a.API.CONSUMER.CREATE.S.>" }), "B@hub/S"],
      [service("A", "a.API.>", { to: "$JS.API.>" }), "A@hub/S"],
    ] as const) {
      assert.deepEqual(find("a.API", { C: jwtOf(one) }), [expected], JSON.stringify(one));
    }
  });

  it("is found in another domain, and behind an account that passes an import on", () => {
    assert.deepEqual(find("$JS.hub.API", { C: jwtOf() }), ["C@hub/S"]);
    const B = jwtOf(service("A", "$JS.API.>", { local_subject: "a.>" }));
    assert.deepEqual(find("b", { B, C: jwtOf(service("B", "a.>", { local_subject: "b.>" })) }), ["A@hub/S"]);
  });

  it("is unknown if no import leads to it, or imports lead in a circle", () => {
    assert.deepEqual(find("a", { C: jwtOf(service("A", "$JS.API.>", { local_subject: "other.>" })) }), []);
    assert.deepEqual(find("a", { B: jwtOf(service("C", "a.>", {})), C: jwtOf(service("B", "a.>", {})) }), []);
  });

  it("may be any stream of its name if the accounts have no JWTs", () => {
    assert.deepEqual(find("a", { C: null }), ["A@hub/S", "A@leaf/S", "B@hub/S"]);
  });
});

describe("the steps of a site", () => {
  const steps = (links: Record<string, string>, { first = "", isMerge = false } = {}): string[] =>
    planSiteSteps(
      Object.entries(links).map(([key, origins]) => ({
        key,
        account: key.slice(0, 1),
        origins: origins.split(" "),
        priority: key === first ? 1 : 0,
      })),
      isMerge,
    ).map(({ streams, after }) => `${streams.toSorted()}${after.length > 0 ? ` after ${after}` : ""}`);

  it("put origins first, also where a chain returns to an account", () => {
    const links = { A3: "B1", B1: "A2", A2: "A1", A1: "", B0: "" };
    assert.deepEqual(steps(links), ["A1,A2", "B0", "B1 after 0", "A3 after 2"]);
    assert.deepEqual(steps(links, { first: "B1" }), ["A1,A2", "B1 after 0", "B0", "A3 after 1"]);
  });

  it("have each stream of a cycle once, and wait for no later step", () => {
    assert.deepEqual(steps({ A1: "B1", B1: "C1", C1: "A1" }), ["C1", "B1 after 0", "A1 after 1"]);
  });

  it("keep the relatives in one account together for a merge", () => {
    assert.deepEqual(steps({ A1: "", A2: "A1 B1", B1: "" }, { isMerge: true }), ["B1", "A1,A2 after 0"]);
  });
});

describe("the room of a site", () => {
  const host = (name: string, tags: string[], more: Partial<Host> = {}): Host => ({
    id: name,
    name,
    version: "2.12.0",
    cluster: "C",
    domain: null,
    tags,
    uniqueTag: null,
    isClustered: true,
    file: { most: 100, used: 0, reserved: 0 },
    memory: { most: 10, used: 0, reserved: 0 },
    ...more,
  });
  const three = [host("1", ["SSD", "az:1"]), host("2", ["ssd", "az:1"]), host("3", ["az:2"])];
  const lacks = (hosts: readonly Host[], ...demands: [number, object][]): string[] => {
    const all = demands.map(([bytes, config], at) => ({ key: String(at), bytes, config: { name: "S", ...config } }));
    return [...planCapacity(null, hosts, all).refusals.values()].map(({ code }) => code);
  };

  it("counts every replica, reservations, and each kind of storage", () => {
    assert.deepEqual(lacks(three, [60, { num_replicas: 3 }], [40, {}], [40, {}], [40, {}]), []);
    assert.deepEqual(lacks(three, [60, { num_replicas: 3 }], [41, {}]), ["site-space"]);
    assert.deepEqual(lacks(three, [1, { max_bytes: 101 }], [11, { storage: "memory" }]), ["site-space", "site-space"]);
  });

  it("follows tags, clusters and the unique tag", () => {
    const placed = (num_replicas: number, placement: object): [number, object] => [1, { num_replicas, placement }];
    assert.deepEqual(lacks(three, placed(2, { tags: ["ssd"] }), placed(1, { tags: ["!ssd"] })), []);
    assert.deepEqual(lacks(three, placed(3, { tags: ["ssd"] }), placed(1, { cluster: "D" })), [
      "site-tags",
      "site-cluster",
    ]);
    const zoned = three.map((one) => ({ ...one, uniqueTag: "az:" }));
    assert.deepEqual(lacks(zoned, placed(2, {}), placed(3, {})), ["site-servers"]);
    assert.deepEqual(lacks([host("1", [], { isClustered: false })], placed(1, { tags: ["ssd"] })), []);
  });
});
