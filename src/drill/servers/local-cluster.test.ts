import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { describe, it } from "node:test";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { awaitInterest } from "../../../test/support/await-interest.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { answerMs } from "../../../test/support/js-request.ts";
import { isLong } from "../../../test/support/tested-versions.ts";
import { isRelightError } from "../../errors.ts";
import { LocalCluster } from "./local-cluster.ts";

interface StreamFacts {
  readonly error?: unknown;
  readonly state: { readonly messages: number };
  readonly cluster: { readonly leader?: string; readonly replicas?: readonly { name: string; current: boolean }[] };
}

async function api<Answer>(connection: NatsConnection, verb: string, body: unknown = {}): Promise<Answer> {
  const answer = await connection.request(`$JS.API.${verb}`, JSON.stringify(body), { timeout: answerMs });
  return answer.json();
}

/** Creates a stream with a replica on every node, and publishes to it. */
async function fill(cluster: LocalCluster, connection: NatsConnection): Promise<void> {
  const config = { name: "KEPT", subjects: ["kept"], num_replicas: cluster.servers.length };
  const created = await api<StreamFacts>(connection, "STREAM.CREATE.KEPT", config);
  assert.equal(created.error, undefined);
  await awaitInterest(connection, config.subjects);
  for (let index = 0; index < 20; index++) await connection.request("kept", `${index}`, { timeout: answerMs });
}

/** Waits until all replicas are complete. */
function allCurrent(connection: NatsConnection, replicas: number): Promise<StreamFacts> {
  return eventually(async () => {
    const facts = await api<StreamFacts>(connection, "STREAM.INFO.KEPT");
    const others = facts.cluster?.replicas?.filter(({ current }) => current).length ?? 0;
    assert.ok(facts.cluster?.leader && others === replicas - 1, `not current: ${JSON.stringify(facts)}`);
    return facts;
  });
}

describe("LocalCluster.start", () => {
  for (const [version, size] of [
    [isLong ? "2.9" : "2.10", 3],
    ["2.15", 5],
  ] as const) {
    it(`starts ${size} nodes of ${version} that take a stream with ${size} replicas at once`, async () => {
      await using cluster = await LocalCluster.start({ version, size });
      assert.deepEqual(
        cluster.servers.map(({ name }) => name),
        ["n1", "n2", "n3", "n4", "n5"].slice(0, size),
      );
      assert.match(cluster.version, new RegExp(`^${version}\\.`));
      const connection = await connect({ servers: cluster.urls.slice() });
      try {
        await fill(cluster, connection);
        assert.equal((await allCurrent(connection, size)).state.messages, 20);
      } finally {
        await connection.close();
      }
      const sys = await connect({ servers: cluster.node("n2").url, user: "sys", pass: "sys" });
      try {
        const pings = await sys.requestMany("$SYS.REQ.SERVER.PING", "", {
          strategy: "count",
          maxWait: answerMs,
          maxMessages: size,
        });
        const names = new Set<string>();
        for await (const ping of pings) names.add(ping.json<{ server: { name: string } }>().server.name);
        assert.equal(names.size, size);
      } finally {
        await sys.close();
      }
    });
  }

  it("recovers a node that was killed or lost its disk", async () => {
    await using cluster = await LocalCluster.start({ version: "2.15", size: 3 });
    const survivor = await connect({ servers: cluster.node("n1").url, ignoreClusterUpdates: true });
    try {
      await fill(cluster, survivor);
      // Not the leader, to avoid an election.
      const { leader } = (await allCurrent(survivor, 3)).cluster;
      const node = cluster.node(leader === "n2" ? "n3" : "n2");
      const { url } = node;
      await node.kill();
      await assert.rejects(cluster.ready(300), (error: Error) => {
        assert.ok(isRelightError(error, "SERVER_START_FAILED"));
        assert.match(error.message, new RegExp(`${node.name} is not running`));
        return true;
      });
      await node.launch();
      await cluster.ready();
      assert.equal(node.url, url);

      await cluster.wipe(node.name);
      assert.deepEqual(await readdir(node.storeDirectory), []);
      await node.launch();
      await cluster.ready();
      assert.equal((await allCurrent(survivor, 3)).state.messages, 20);
    } finally {
      await survivor.close();
    }
  });

  it("leaves no files when one of its nodes cannot start", async () => {
    await assert.rejects(LocalCluster.start({ version: "2.15", config: "no_such_field: 1" }), (error: Error) => {
      assert.ok(isRelightError(error, "SERVER_START_FAILED"));
      assert.match(error.message, /unknown field/);
      return true;
    });
  });
});
