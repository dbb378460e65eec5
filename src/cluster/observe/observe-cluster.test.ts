import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../../../test/support/eventually.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { TcpProxy } from "../../../test/support/tcp-proxy.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { LocalCluster } from "../../drill/servers/local-cluster.ts";
import type { Session } from "../../jetstream/session.ts";
import { diagnoseStream } from "../diagnose/diagnose-stream.ts";
import type { ObservedStream, Probe } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { pingServers } from "./ask-servers.ts";
import { observeCluster } from "./observe-cluster.ts";

const settings = { pingMs: 1_500, streamMs: 1_000 };

function streamOf(probe: Probe, name: string): ObservedStream {
  const found = probe.accounts.flatMap(({ streams }) => streams).find((stream) => stream.name === name);
  assert.ok(found, `${name} is in the cluster state: ${JSON.stringify(probe.accounts)}`);
  return found;
}

const stateOf = (probe: Probe, name: string): string => diagnoseStream(streamOf(probe, name), probe).state;

for (const version of testedVersions(["2.15"], "2.10")) {
  describe(`the cluster state of a cluster of ${version}`, () => {
    const resources = new AsyncDisposableStack();
    let cluster: LocalCluster;
    /** The node that the R1 stream lives on: the one that is killed. */
    let victim: string;
    let survivor: string;
    let session: Session;
    let system: NatsConnection;

    before(async () => {
      cluster = resources.use(await LocalCluster.start({ version }));
      await using setup = await openTestSession(cluster.url);
      const nc = setup.api.connection;
      await createStream(nc, { name: "ORDERS", subjects: ["orders.>"], num_replicas: 3 });
      await createStream(nc, { name: "ONE", subjects: ["one.>"], num_replicas: 1, allow_direct: true });
      await createConsumer(nc, "ORDERS", { durable_name: "billing" });
      await fillStream(nc, "ORDERS", { messages: 50, size: 300, kind: "json", subjects: ["orders.new"] });
      await fillStream(nc, "ONE", { messages: 20, size: 300, kind: "json", subjects: ["one.x"] });
      victim = (await setup.api.streamInfo("ONE")).cluster?.leader ?? "";
      survivor = cluster.servers.map(({ name }) => name).find((name) => name !== victim) ?? "";
      const { url } = cluster.node(survivor);
      session = resources.use(await openTestSession(url, "3s"));
      system = await connect({ servers: url, user: "sys", pass: "sys", ignoreClusterUpdates: true });
      resources.defer(() => system.close());
    });
    after(() => resources.disposeAsync());

    const probeOf = (): Promise<Probe> => observeCluster({ account: session.api, system, ...settings });

    /** Elections and catching up take their time. */
    const probeUntil = (good: (probe: Probe) => boolean): Promise<Probe> =>
      eventually(async () => {
        const probe = await probeOf();
        assert.ok(good(probe), JSON.stringify(probe, undefined, 1));
        return probe;
      }, 200);

    it("is complete if all is well", async () => {
      const probe = await probeUntil((one) => stateOf(one, "ORDERS") === "healthy");
      assert.deepEqual(probe.sight, { system: "answers", allServersAnswered: true, account: "APP", others: [] });
      assert.deepEqual(
        probe.servers.map(({ name, answers, version: own }) => [name, answers, own]),
        ["n1", "n2", "n3"].map((name) => [name, true, cluster.version]),
      );
      const [server] = probe.servers;
      assert.ok(server && isKnown(server.jetstream) && server.jetstream.enabled);
      assert.equal(server.jetstream.syncIntervalMs, 120_000);
      assert.ok(server.jetstream.freeStorage > 0);
      assert.deepEqual(server.health, { ok: true, errors: [] });

      assert.ok(isKnown(probe.meta) && isKnown(probe.meta.peers));
      assert.match(probe.meta.leader ?? "", /^n[123]$/);
      assert.deepEqual([probe.meta.size, probe.meta.quorumNeeded, probe.meta.peers.length], [3, 2, 3]);

      const orders = streamOf(probe, "ORDERS");
      assert.ok(
        isKnown(orders.peers) && isKnown(orders.replicas) && isKnown(orders.consumers) && isKnown(orders.state),
      );
      assert.deepEqual(
        orders.peers.map(({ name }) => name),
        ["n1", "n2", "n3"],
      );
      assert.deepEqual([orders.state.messages, orders.state.lastSeq], [50, 50]);
      assert.deepEqual(
        orders.replicas.map(({ server: holder, state }) => [holder, state.lastSeq]),
        [
          ["n1", 50],
          ["n2", 50],
          ["n3", 50],
        ],
      );
      const [billing] = orders.consumers;
      assert.ok(billing);
      assert.deepEqual([billing.name, billing.durable, billing.replicas, billing.ackFloor], ["billing", true, 3, 0]);
      assert.match(knownOr(billing.leader, null) ?? "", /^n[123]$/);

      const one = streamOf(probe, "ONE");
      assert.equal(one.leader, victim);
      assert.equal(diagnoseStream(one, probe).reason, `1 replica on ${victim}`);
      assert.ok(isKnown(one.config) && one.config.allowDirect);
      assert.deepEqual(JSON.parse(JSON.stringify(probe)), probe, "it is plain JSON, and no key is undefined");
    });

    it("hears the servers over a link that is slower than the time for their answers", async () => {
      await using link = await TcpProxy.start({ targetPort: cluster.node(survivor).port, delayMs: 400 });
      await using far = await connect({ servers: link.url, user: "sys", pass: "sys", ignoreClusterUpdates: true });
      await eventually(async () => assert.equal(knownOr(await pingServers(far, { longestMs: 700 }), []).length, 3));
    });

    it("says what a user without the system account cannot see", async () => {
      const probe = await observeCluster({ account: session.api, ...settings });
      const why = { unseen: "no-system-credential" };
      assert.deepEqual(probe.sight, { system: why, allServersAnswered: why, account: "APP", others: [] });
      assert.deepEqual(probe.meta, why);
      assert.deepEqual(
        probe.servers.map(({ name, answers }) => [name, answers]),
        ["n1", "n2", "n3"].map((name) => [name, why]),
      );
      assert.deepEqual(streamOf(probe, "ORDERS").replicas, why);
      assert.deepEqual([stateOf(probe, "ORDERS"), stateOf(probe, "ONE")], ["healthy", "healthy"]);
    });

    it("counts two credentials of one account once, and works with further ones alone", async () => {
      const { api } = session;
      const both = await observeCluster({ account: api, others: [api], ...settings });
      assert.deepEqual([both.sight.account, both.sight.others], ["APP", ["APP"]]);
      assert.deepEqual(
        both.accounts.map(({ name, inventory }) => [name, inventory]),
        [["APP", "complete"]],
      );
      const further = await observeCluster({ others: [api], ...settings });
      assert.deepEqual([further.sight.account, further.sight.others], [{ unseen: "no-account-credential" }, ["APP"]]);
      assert.equal(stateOf(further, "ORDERS"), "healthy");
    });

    it("says so if the system credential is of another account, and if it is the only one", async () => {
      const wrong = await observeCluster({ account: session.api, system: session.api.connection, ...settings });
      assert.ok("unseen" in (wrong.sight.system as object));
      assert.match(JSON.stringify(wrong.sight.system), /refused|no-answer|forbidden/);

      const alone = await observeCluster({ system, ...settings });
      assert.deepEqual(alone.sight.account, { unseen: "no-account-credential" });
      assert.deepEqual(alone.accounts[0]?.inventory, { unseen: "no-account-credential" });
      assert.deepEqual([stateOf(alone, "ORDERS"), stateOf(alone, "ONE")], ["healthy", "healthy"]);
    });

    it("shows a dead node at once: R3 is short of it, R1 on it is gone", async () => {
      await cluster.node(victim).kill();
      const probe = await probeUntil(
        // On a busy machine the meta leader may lead and not answer yet.
        (one) =>
          isKnown(one.meta) &&
          one.meta.leader !== null &&
          one.accounts.every(({ inventory }) => isKnown(inventory)) &&
          stateOf(one, "ORDERS") === "short",
      );
      assert.equal(probe.sight.allServersAnswered, false);
      const server = probe.servers.find(({ name }) => name === victim);
      assert.equal(server?.answers, false);
      const orders = diagnoseStream(streamOf(probe, "ORDERS"), probe);
      assert.deepEqual(orders.down, [victim]);
      assert.match(orders.reason, new RegExp(`${victim} is down`));
      const one = streamOf(probe, "ONE");
      assert.deepEqual(one.answer, { kind: "timeout" });
      assert.deepEqual(one.replicas, []);
      const verdict = diagnoseStream(one, probe);
      assert.equal(verdict.state, "gone");
      assert.match(verdict.reason, new RegExp(`stored only on unreachable server ${victim}`));

      const blind = await observeCluster({ account: session.api, ...settings });
      assert.equal(stateOf(blind, "ONE"), "unknown");
    });

    it("shows the loss of quorum, of a stream and of the meta group", async () => {
      const before = await probeOf();
      const second = cluster.servers.find(({ name }) => name !== victim && name !== survivor);
      await second?.kill();
      const early = await observeCluster({ account: session.api, system, earlier: before, ...settings });
      // Its leader, if that is the survivor, does not know it yet.
      assert.equal(stateOf(early, "ORDERS"), "no-quorum");
      assert.equal(stateOf(early, "ONE"), "gone", "nobody lists the streams any more, and the probe before had it");
      const probe = await probeUntil((one) => isKnown(one.meta) && one.meta.leader === null);
      assert.ok(isKnown(probe.meta));
      assert.ok(probe.meta.whyNoLeader);
      assert.equal(probe.meta.size, 3);
      assert.match(diagnoseStream(streamOf(probe, "ORDERS"), probe).reason, /^1 of 3 replicas online \(quorum: 2\)/);
    });
  });
}
