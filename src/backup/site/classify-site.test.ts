import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { SeenServer } from "../../jetstream/seen-server.ts";
import type { KnownSite } from "../../repository/known-site.ts";
import { classifySite, type Testimony } from "./classify-site.ts";

/** Node `node` of the cluster in `region`. All clusters have the same names, and each call is another process. */
const nodeOf = (region: string, node: number): SeenServer => ({
  id: crypto.randomUUID(),
  name: `nats-${node}`,
  cluster: "nats",
  addresses: [`${region}-${node}:4222`],
  peers: [1, 2, 3].map((peer) => `${region}-${peer}:4222`),
});

describe("a site that has moved from east to west, and whose only stream is an empty queue", () => {
  const stays = [{ since: "2026-12-01T00:00:00.000Z", servers: [nodeOf("west", 1)] }];
  const site = { stays, left: [nodeOf("east", 1)] } as unknown as KnownSite;
  const evidence = { kinship: async () => ({ kind: "nothing" }) as const, hasSnapshots: async () => true };
  const kindOf = async (server: SeenServer, testimony: Testimony): Promise<string> =>
    (await classifySite(site, [server], evidence, testimony)).kind;

  it("ST-25: is not taken back through any node of east, nor with only its name or its address", async () => {
    assert.equal(await kindOf(nodeOf("east", 2), { isNamed: true }), "left");
    assert.equal(await kindOf(nodeOf("north", 2), { isNamed: true }), "claim");
    const renamed = { ...nodeOf("east", 1), name: "other", cluster: "other" };
    assert.equal(await kindOf(renamed, { isNamed: true }), "claim");
  });

  it("is every node of west, and the servers that a restore has filled", async () => {
    assert.equal(await kindOf(nodeOf("west", 2), { isNamed: true }), "site");
    assert.equal(await kindOf(nodeOf("north", 2), { isNamed: true, isRestored: true }), "site");
  });
});

it("ST-24: a cluster that restored servers have displaced is back, also through a node that nobody has met", async () => {
  const displacedAt = "2026-12-02T00:00:00.000Z";
  const stays = [
    { since: "2026-12-01T00:00:00.000Z", servers: [nodeOf("east", 1)] },
    { since: displacedAt, servers: [nodeOf("west", 1)], isRestored: true },
  ];
  const evidence = { kinship: async () => ({ kind: "continues" }) as const, hasSnapshots: async () => true };
  const verdict = await classifySite({ stays } as unknown as KnownSite, [nodeOf("east", 2)], evidence, {
    isNamed: true,
  });
  assert.deepEqual([verdict.kind, verdict.displacedAt], ["claim", displacedAt]);
});
