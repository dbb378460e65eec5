import assert from "node:assert/strict";
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { flipByte } from "../../../test/support/cluster-harness/flip-byte.ts";
import { clusterVersions } from "../../../test/support/cluster-versions.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { publishOne } from "../../../test/support/publish.ts";
import { fetchMessages } from "../../../test/support/pull.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { InstantClock } from "../../../test/support/swap-model/instant-clock.ts";
import { isLong, widens } from "../../../test/support/tested-versions.ts";
import { LocalCluster } from "../../drill/servers/local-cluster.ts";
import type { LocalServer } from "../../drill/servers/local-server.ts";
import { isRelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import { awaitPublishedReplicas } from "../../restore/send/publish/publish-restore.ts";
import { leaderOf } from "../diagnose/replica-differences.ts";
import { readClusterState } from "../observe/observe-cluster.ts";
import { allStreams } from "../state/cluster-state.ts";
import { countRunSequences, type VerifiedStream } from "./verified-stream.ts";
import { type VerifiedCluster, type VerifyClusterOptions, verifyCluster } from "./verify-cluster.ts";

/** More than one block of 8 MB, because a server may notice damage in the last one when it starts. */
const messages = isLong ? 10_000 : 1_000;
const size = 10_000_000 / messages;
const kept = (retention: "workqueue" | "interest") => ({ retention, num_replicas: 3, allow_direct: true });
const rounds = isLong ? 10 : 1;

for (const version of clusterVersions("2.9", "2.10", "2.15")) {
  describe(`verifyCluster, nats-server ${version}`, () => {
    const resources = new AsyncDisposableStack();
    let cluster: LocalCluster;
    let session: Session;
    let system: NatsConnection;
    let nc: NatsConnection;
    let damaged: LocalServer | undefined;

    before(async () => {
      cluster = resources.use(await LocalCluster.start({ version }));
      session = resources.use(await openTestSession(cluster.url));
      nc = session.api.connection;
      system = await connect({ servers: [...cluster.urls], user: "sys", pass: "sys" });
      resources.defer(() => system.close());
      await createStream(nc, { name: "ORDERS", subjects: ["orders.>"], num_replicas: 3 });
      await createStream(nc, { name: "ONE", subjects: ["one.>"] });
      await createStream(nc, { ...kept("workqueue"), name: "QUEUE", subjects: ["queue.>"] });
      await createStream(nc, { ...kept("workqueue"), name: "SHUT", subjects: ["shut.>"], allow_direct: false });
      await fillStream(nc, "ORDERS", { messages, size, kind: "json", subjects: ["orders.a", "orders.b"] });
      await fillStream(nc, "ONE", { messages: 50, size: 300, kind: "json", subjects: ["one.a"] });
      await createStream(nc, { ...kept("interest"), name: "EVENTS", subjects: ["events.>"] });
      await createConsumer(nc, "EVENTS", { durable_name: "work" });
      await fillStream(nc, "EVENTS", { messages: 50, size: 300, kind: "json", subjects: ["events.a"] });
      await fillStream(nc, "QUEUE", { messages, size, kind: "json", subjects: ["queue.a", "queue.b"] });
      await fillStream(nc, "SHUT", { messages: 50, size: 300, kind: "json", subjects: ["shut.a"] });
      await createConsumer(nc, "QUEUE", { durable_name: "work" });
      await publishOne(nc, { subject: "queue.a", payload: "x".repeat(900_000) });
      await createConsumer(nc, "ORDERS", { durable_name: "billing" });
      // Messages that were deleted in the middle are missing on all replicas.
      await session.api.request("STREAM.MSG.DELETE.ORDERS", { seq: 10 });
      await session.api.request("STREAM.MSG.DELETE.ORDERS", { seq: messages });
    });
    after(() => resources.disposeAsync());

    async function verify(options: Partial<VerifyClusterOptions> = {}): Promise<VerifiedCluster> {
      const clusterState = await readClusterState({ account: session.api, system, gapMs: 1_500 });
      return verifyCluster({ clusterState, streams: [], deep: true, account: session.api, ...options });
    }
    function streamOf({ streams }: VerifiedCluster, name: string): VerifiedStream {
      const found = streams.find(({ stream }) => stream === name);
      assert.ok(found, `${name} was not verified`);
      return found;
    }
    async function onlyItsOwnConsumers(): Promise<void> {
      const { consumers } = await session.api.consumers("ORDERS");
      assert.deepEqual(
        consumers.map(({ name }) => name),
        ["billing"],
      );
    }

    it("proves every replica of a stream, and leaves no consumer behind", async () => {
      const result = await verify({ streams: ["ORDERS", "APP/ONE"] });
      assert.equal(result.verdict, "proven", JSON.stringify(result, undefined, 1));
      const orders = streamOf(result, "ORDERS");
      assert.equal(orders.content?.messages, messages - 2);
      assert.deepEqual(
        orders.replicas.map(({ server, read }) => [server, read]),
        ["n1", "n2", "n3"].map((name) => [name, messages - 2]),
      );
      assert.deepEqual(
        streamOf(result, "ONE").replicas.map(({ read }) => read),
        [50],
      );
      await onlyItsOwnConsumers();
    });

    it("CV-11: leaves a slot of max_consumers free, and respects the stream's limits for consumers", async () => {
      const limits = { num_replicas: 3, consumer_limits: { inactive_threshold: 5e9, max_ack_pending: 5 } };
      for (const [name, slots] of Object.entries({ TIGHT: 3, ROOMY: 4 })) {
        await createStream(nc, { ...limits, name, subjects: [name], max_consumers: slots });
        await fillStream(nc, name, { messages: 5, size: 10, kind: "random", subjects: [name] });
      }
      const result = await verify({ streams: ["TIGHT", "ROOMY"] });
      assert.equal(streamOf(result, "ROOMY").content?.messages, 5);
      assert.equal(streamOf(result, "TIGHT").verdict, "unproven");
      assert.match(streamOf(result, "TIGHT").reason, /would use up max_consumers/);
      for (const name of ["TIGHT", "ROOMY"]) await session.api.deleteStream(name);
    });

    it("CV-07: reads a stream's only copy only if it is named, because reading a damaged block loses the messages after it", async () => {
      const one = streamOf(await verify(), "ONE");
      assert.equal(one.verdict, "unproven");
      assert.match(one.reason, /--stream\. .*relight stream backup /);
      assert.equal(one.content, null);
    });

    const direct = Number(version.split(".")[1]) >= 11;

    it("CV-06: reads work queues and interest streams by direct gets from 2.11 on, and removes nothing from them", async () => {
      const before = await Promise.all(["QUEUE", "EVENTS"].map((name) => session.api.streamInfo(name)));
      const result = await verify({ streams: ["QUEUE", "EVENTS", "SHUT"] });
      assert.equal(result.verdict, "unproven");
      const [queue, events, shut] = ["QUEUE", "EVENTS", "SHUT"].map((name) => streamOf(result, name));
      if (direct) {
        for (const [stream, count] of [[queue, messages + 1] as const, [events, 50] as const]) {
          assert.equal(stream?.verdict, "proven", JSON.stringify(stream));
          assert.deepEqual(
            stream?.replicas.map(({ server, read }) => [server, read]),
            ["n1", "n2", "n3"].map((name) => [name, count]),
          );
        }
        assert.match(shut?.reason ?? "", /direct get is disabled/);
      } else {
        assert.match(
          queue?.reason ?? "",
          /work queue streams do not allow an additional consumer, .* requires nats-server 2.11/,
        );
        assert.match(events?.reason ?? "", /would affect interest-based retention/);
        assert.deepEqual(
          [queue, events, shut].map((stream) => stream?.content),
          [null, null, null],
        );
      }
      const after = await Promise.all(["QUEUE", "EVENTS"].map((name) => session.api.streamInfo(name)));
      assert.deepEqual(
        after.map(({ state }) => state),
        before.map(({ state }) => state),
      );
    });

    it("CV-04: proves a work queue while its messages are consumed", { skip: !direct }, async () => {
      await createStream(nc, { ...kept("workqueue"), name: "WORKED", subjects: ["worked.>"] });
      await createConsumer(nc, "WORKED", { durable_name: "work" });
      await fillStream(nc, "WORKED", { messages: 3_000, size: 500, kind: "json", subjects: ["worked.a"] });
      let stop = false;
      const working = (async () => {
        while (!stop) {
          await publishOne(nc, { subject: "worked.a", payload: "x".repeat(200) });
          const [message] = await fetchMessages(nc, "WORKED", "work", 1);
          if (message) nc.publish(message.reply, "+ACK");
        }
      })();
      try {
        for (let round = 0; round < rounds; round++) {
          const result = streamOf(await verify({ streams: ["WORKED"] }), "WORKED");
          const bad = result.replicas.filter(({ verdict }) => verdict === "damaged");
          assert.deepEqual(bad, [], JSON.stringify(result));
        }
      } finally {
        stop = true;
        await working;
        await session.api.deleteStream("WORKED");
      }
    });

    it("CV-15: waits for a leader that stores messages later than its followers", async () => {
      const probed = await readClusterState({ account: session.api, system, gapMs: 0 });
      const later = structuredClone(probed.later);
      const stream = allStreams(later).find(({ name }) => name === "ORDERS");
      const leader = stream && leaderOf(stream);
      Object.assign(leader?.state ?? assert.fail("no leader"), { lastSeq: messages / 2 });
      const options = { clusterState: { ...probed, earlier: later, later }, streams: ["ORDERS"], deep: false };
      assert.notEqual((await verifyCluster({ ...options, system })).verdict, "damaged");
      const unanswered = await verifyCluster({ ...options, clock: new InstantClock() });
      assert.match(streamOf(unanswered, "ORDERS").reason, /ahead of leader/);
    });

    it("proves a stream while messages are published, purged and deleted", widens, async () => {
      await createStream(nc, {
        name: "BUSY",
        subjects: ["busy.>"],
        num_replicas: 3,
        max_msgs: 2_000,
        max_msgs_per_subject: 300,
      });
      const subjects = Array.from({ length: 9 }, (_, index) => `busy.${index}`);
      await fillStream(nc, "BUSY", { messages: 2_500, size: 300, kind: "json", subjects });
      let stop = false;
      const writing = (async () => {
        for (let index = 0; !stop; index++) {
          nc.publish(`busy.${index % 9}`, "x".repeat(200));
          if (index % 50 === 0) await Promise.all([nc.flush(), isLong || sleep(5)]);
        }
      })();
      try {
        for (let round = 0; round < rounds; round++) {
          const result = streamOf(await verify({ streams: ["BUSY"] }), "BUSY");
          const bad = result.replicas.filter(({ verdict }) => verdict === "damaged");
          assert.deepEqual(bad, [], JSON.stringify(result));
        }
      } finally {
        stop = true;
        await writing;
        await session.api.deleteStream("BUSY");
      }
    });

    it("reads only a sample on request", async () => {
      const orders = streamOf(await verify({ streams: ["ORDERS"], sample: 600 }), "ORDERS");
      assert.equal(orders.verdict, "proven");
      assert.equal(orders.content?.sampled, true);
      assert.ok((orders.content?.messages ?? 0) <= 600 && (orders.content?.messages ?? 0) > 300);
    });

    it("keeps to the given rate", async () => {
      const started = Date.now();
      await verify({ streams: ["ORDERS"], bytesPerSecond: 15_000_000 });
      // Three replicas of 10 MB, without the last batches, which are not waited for.
      assert.ok(Date.now() - started > 1_500 + 1_200, `took ${Date.now() - started} ms`);
    });

    it("CV-05: leaves no consumer behind when it is cancelled", async () => {
      const controller = new AbortController();
      const cancelled = verify({
        streams: ["ORDERS"],
        bytesPerSecond: 3_000_000,
        signal: controller.signal,
        onEvent: () => controller.abort(),
      });
      await assert.rejects(cancelled, (error) => isRelightError(error, "CANCELLED"));
      await onlyItsOwnConsumers();
    });

    it("compares the replicas' messages without the system account", async () => {
      const clusterState = await readClusterState({ account: session.api, gapMs: 0 });
      const result = await verifyCluster({ clusterState, streams: ["ORDERS"], deep: true, account: session.api });
      assert.equal(result.verdict, "proven", JSON.stringify(result));
    });

    it("CV-03: names the replica and its unreadable sequences, although all counters look right", async () => {
      const { cluster: group } = await session.api.streamInfo("ORDERS");
      const node = cluster.servers.find(({ name }) => name !== group?.leader);
      assert.ok(node);
      await node.terminate("SIGTERM");
      await flipByte(node, "APP", "ORDERS");
      if (direct) await flipByte(node, "APP", "QUEUE");
      await node.launch();
      await cluster.ready();
      await awaitPublishedReplicas({}, session.api, "ORDERS");

      const shallow = await verify({ streams: ["ORDERS"], deep: false });
      assert.equal(shallow.verdict, "proven", JSON.stringify(shallow));
      const deep = await verify({ streams: ["ORDERS"] });
      assert.equal(deep.verdict, "damaged", JSON.stringify(deep));
      const { replicas, reason } = streamOf(deep, "ORDERS");
      for (const { server, verdict, read, unreadable, missing, unlike, counted } of replicas) {
        assert.equal(counted?.messages, messages - 2, `${server} counts all`);
        assert.deepEqual([missing, unlike], [[], []]);
        if (server !== node.name) assert.deepEqual([verdict, read, unreadable], ["proven", messages - 2, []]);
        else {
          assert.equal(verdict, "damaged");
          // From the flipped byte in the first block on: only that message, or some after it.
          const first = unreadable.at(0)?.[0] ?? 0;
          const last = unreadable.at(-1)?.[1] ?? 0;
          assert.ok(first > messages / 4 && last < messages * 0.95, JSON.stringify(unreadable));
          assert.equal(read, messages - 2 - countRunSequences(unreadable));
        }
      }
      assert.match(reason, new RegExp(`^${node.name}: [\\d,]+ messages? unreadable \\(intact on n\\d, n\\d\\)$`));
      await onlyItsOwnConsumers();
      damaged = node;
    });

    it("names the unreadable replica of a work queue, which is read by direct gets", { skip: !direct }, async () => {
      const { verdict, replicas } = streamOf(await verify({ streams: ["QUEUE"] }), "QUEUE");
      assert.equal(verdict, "damaged", JSON.stringify(replicas));
      for (const { server, verdict, read, unreadable, missing, unlike } of replicas) {
        assert.deepEqual(unlike, []);
        // The consumer may have made the server read the block. It then no longer counts the block's remaining
        // messages.
        const lost = [...unreadable, ...missing];
        if (server !== damaged?.name) assert.deepEqual([verdict, read, lost], ["proven", messages + 1, []]);
        else {
          assert.equal(verdict, "damaged");
          const first = lost.at(0)?.[0] ?? 0;
          const last = lost.at(-1)?.[1] ?? 0;
          assert.ok(first > messages / 10 && last < messages * 0.95, JSON.stringify(lost));
          assert.equal(read, messages + 1 - countRunSequences(lost));
        }
      }
    });

    it("CV-09: advises a repair that copies the replica anew and makes it whole", async () => {
      assert.ok(damaged);
      const clusterState = await readClusterState({ account: session.api, system, gapMs: 0 });
      const stream = clusterState.later.accounts
        .flatMap(({ streams }) => streams)
        .find(({ name }) => name === "ORDERS");
      const store = join(damaged.storeDirectory, "jetstream");
      assert.ok(typeof stream?.raftGroup === "string");
      await damaged.terminate("SIGTERM");
      await rename(join(store, "APP", "streams", "ORDERS", "msgs"), join(store, "..", "msgs-away"));
      await rename(join(store, "SYS", "_js_", stream.raftGroup), join(store, "..", "group-away"));
      await damaged.launch();
      await cluster.ready();
      await eventually(async () => {
        await awaitPublishedReplicas({}, session.api, "ORDERS");
        const result = await verify({ streams: ["ORDERS"] });
        assert.equal(result.verdict, "proven", JSON.stringify(result));
      });
    });
  });
}
