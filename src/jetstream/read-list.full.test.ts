import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { clusterVersions, wideClusterTests } from "../../test/support/cluster-versions.ts";
import { eventually } from "../../test/support/eventually.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";
import { LocalCluster } from "../drill/servers/local-cluster.ts";
import { inParallel } from "../system/in-parallel.ts";
import type { JetStreamApi } from "./jetstream-api.ts";

/** More than a page of a server's list, which has 256. */
const many = 300;
const numbered = (letter: string): string[] =>
  Array.from({ length: many }, (_, index) => `${letter}${String(index).padStart(3, "0")}`);
const nodes = ["n1", "n2", "n3"];
const nodeOf = (name: string): string => nodes[Number(name.slice(1)) % nodes.length] ?? "";

for (const version of clusterVersions("2.10", "2.15")) {
  describe(`lists of a cluster of nats-servers ${version} with a server down`, () => {
    let cluster: LocalCluster;
    before(async () => {
      cluster = await LocalCluster.start({ version, node: (name) => ({ tags: [name] }) });
      await using session = await openTestSession(cluster.url);
      const nc = session.api.connection;
      await inParallel(numbered("S"), 16, async (name) => {
        await createStream(nc, { name, subjects: [name], placement: { tags: [nodeOf(name)] } });
      });
      await createStream(nc, { name: "WIDE", subjects: ["wide"] }, { replicas: 3 });
      await inParallel(numbered("C"), 16, (durable_name) =>
        createConsumer(nc, "WIDE", { durable_name, num_replicas: 1 }),
      );
    });
    after(() => cluster?.stop());

    /** Opens a session on the other servers, once they answer for the remaining streams. */
    async function without(node: string): Promise<Awaited<ReturnType<typeof openTestSession>>> {
      const others = cluster.servers.filter(({ name }) => name !== node).map(({ url }) => url);
      const session = await openTestSession(others.join(","), "2s");
      await eventually(async () => {
        const { cluster: group } = await session.api.streamInfo("WIDE");
        assert.notEqual((await session.api.streamNames()).length, 0);
        assert.ok(group?.leader && group.leader !== node);
      });
      return session;
    }

    async function assertLists(api: JetStreamApi, node: string, offline: RegExp): Promise<void> {
      const { streams, ...silent } = await api.streams();
      const onNode = numbered("S").filter((name) => nodeOf(name) === node);
      const elsewhere = numbered("S").filter((name) => nodeOf(name) !== node);
      assert.deepEqual(streams.map(({ config }) => config.name).sort(), [...elsewhere, "WIDE"]);
      assert.deepEqual(silent.missing, onNode);
      assert.match(JSON.stringify(silent.offline[onNode[0] ?? ""] ?? null), offline);

      const { consumers, missing } = await api.consumers("WIDE");
      const answering = consumers.map(({ name }) => name);
      assert.deepEqual([...answering, ...missing].sort(), numbered("C"), "each is on one side, under its name");
      assert.ok(missing.length > 0 && answering.length > 0, `${missing.length} of ${many} are missing`);
      assert.ok(consumers.every(({ cluster: group }) => group?.leader !== node && group?.leader));
    }

    it("have each stream and consumer once where the cluster knows that the server is offline", async () => {
      await cluster.node("n3").terminate("SIGTERM");
      await using session = await without("n3");
      await assertLists(session.api, "n3", /stream is offline/);
      await cluster.node("n3").launch();
      await cluster.ready();
    });

    // Each question waits 4 s there.
    const both = version === "2.15" || wideClusterTests;
    it("have them where the cluster has not noticed it yet", { skip: !both }, async () => {
      await cluster.node("n2").kill();
      await using session = await without("n2");
      await assertLists(session.api, "n2", /null/);
    });
  });
}
