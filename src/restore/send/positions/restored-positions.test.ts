import assert from "node:assert/strict";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { eventually } from "../../../../test/support/eventually.ts";
import { restoreStreams } from "../../../../test/support/flat-restores.ts";
import { publishAll } from "../../../../test/support/publish.ts";
import { answer, fetchMessages } from "../../../../test/support/pull.ts";
import { StoryCluster } from "../../../../test/support/story-cluster.ts";
import { awaitConsumers, createConsumer, createStream, purgeStream } from "../../../../test/support/stream-setup.ts";
import { testedVersions, widens } from "../../../../test/support/tested-versions.ts";
import { readBackup } from "../../../archive/read-backup.ts";
import { backupStream } from "../../../backup/stream/backup-stream.ts";
import type { LocalCluster } from "../../../drill/servers/local-cluster.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { directorySources } from "../../../source/directory-source.ts";
import { fillRaftLogs } from "./fill-raft-log.ts";

const tool = "relight test";

/** How many replicas of consumers have a Raft snapshot. */
function countSnapshots({ servers }: LocalCluster): number {
  const groups = servers.flatMap(({ storeDirectory }) => {
    const accounts = join(storeDirectory, "jetstream");
    const roots = readdirSync(accounts).map((account) => join(accounts, account, "_js_"));
    return roots.filter(existsSync).flatMap((root) => readdirSync(root).map((group) => join(root, group)));
  });
  const hasSnapshot = (group: string): boolean =>
    readdirSync(join(group, "snapshots")).some((file) => file.startsWith("snap."));
  return groups.filter((group) => /_js_.C-/.test(group) && hasSnapshot(group)).length;
}

async function readPositions(api: JetStreamApi, stream: string): Promise<Record<string, readonly number[]>> {
  const { consumers, missing } = await api.consumers(stream);
  assert.deepEqual(missing, []);
  return Object.fromEntries(
    consumers.map(({ name, delivered, ack_floor, num_ack_pending, num_redelivered, num_pending }) => {
      const sequences = [delivered.consumer_seq, delivered.stream_seq, ack_floor.consumer_seq, ack_floor.stream_seq];
      return [name, [...sequences, num_ack_pending, num_redelivered, num_pending]];
    }),
  );
}

const publishTen = (nc: NatsConnection, subject: string): Promise<unknown> =>
  publishAll(
    nc,
    Array.from({ length: 10 }, (_, index) => ({ subject, payload: `${index}` })),
  );

for (const version of testedVersions(["2.12"], "2.10", "2.11", "2.14", "2.15"))
  describe(`replicated consumers on nats-server ${version}`, () => {
    it("have their positions in their own Raft groups after a restore, a replacement, a merge and a rollback", async () => {
      await using story = await StoryCluster.start(version);
      const { cluster, session } = story;
      const { api } = session;
      const nc = api.connection;
      await createStream(nc, { name: "S", subjects: ["S"], num_replicas: 3 });
      await publishTen(nc, "S");
      for (const ack_policy of ["explicit", "all", "none"]) {
        await createConsumer(nc, "S", { durable_name: ack_policy, ack_policy });
        const deliveries = await fetchMessages(nc, "S", ack_policy, 6);
        if (ack_policy !== "none") await answer(nc, deliveries);
      }
      // A replicated consumer reports its floor only once its Raft group has applied the deliveries.
      const settled = [6, 6, 6, 6, 0, 0, 4];
      const positions = { explicit: settled, all: settled, none: settled };
      await eventually(async () => assert.deepEqual(await readPositions(api, "S"), positions));
      const directory = join(story.directory, "S");
      await backupStream(session, { stream: "S", directory, tool });
      const stored = await readBackup(directory);
      await api.deleteStream("S");

      for (const path of ["fail", "replace", "merge", "rollback"] as const) {
        if (path === "merge") await purgeStream(nc, "S", { seq: 3 });
        const [result] = await restoreStreams(session, {
          sources: directorySources(stored),
          tool,
          ifExists: path === "rollback" ? "replace" : path,
          onEvent: ({ kind }) => {
            if (path === "rollback" && kind === "safety-backup") rmSync(directory, { recursive: true });
          },
        });
        const report = result && "error" in result ? result.error.message : JSON.stringify(result);
        assert.match(report, path === "rollback" ? /rolled back to its original state/ : /"status":"restored"/);
        assert.doesNotMatch(report, /restored position/, path);
        if (path !== "rollback") assert.doesNotMatch(report, /loss of a server/, path);
        await eventually(async () => assert.ok(countSnapshots(cluster) >= 9, `snapshots after "${path}"`));
        assert.deepEqual(await readPositions(api, "S"), positions, path);
      }
    });

    it("keep their pending messages, delivery counts and queues through empty acks", widens, async () => {
      await using story = await StoryCluster.start(version);
      const { api } = story.session;
      const nc = api.connection;
      const events = nc.subscribe("$JS.EVENT.*.CONSUMER.*.*.*");
      const settings = { file: { sample_freq: "100%" }, memory: { mem_storage: true }, full: { max_ack_pending: 3 } };
      const names = Object.keys(settings);
      for (const retention of ["limits", "workqueue", "interest"]) {
        const stream = retention;
        await createStream(nc, { name: stream, subjects: [`${stream}.*`], retention, num_replicas: 3 });
        for (const [name, config] of Object.entries(settings)) {
          const filter_subject = `${stream}.${name}`;
          await createConsumer(nc, stream, { durable_name: name, filter_subject, ack_wait: 600e9, ...config });
        }
        await awaitConsumers(nc, stream, names.length);
        const pending = new Map<string, Awaited<ReturnType<typeof fetchMessages>>>();
        for (const name of names) {
          await publishTen(nc, `${stream}.${name}`);
          // The first is delivered twice, the second acknowledged, and the next two stay pending.
          const deliveries = await fetchMessages(nc, stream, name, 3);
          await answer(nc, deliveries.slice(1, 2));
          await answer(nc, deliveries.slice(0, 1), "-NAK");
          pending.set(name, [...(await fetchMessages(nc, stream, name, 2)), ...deliveries.slice(2)]);
        }
        const assertMessages = (removed: number): Promise<void> =>
          eventually(async () => {
            const { state } = await api.streamInfo(stream);
            assert.equal(state.messages, retention === "limits" ? 30 : 30 - removed);
          });
        await assertMessages(3);
        // A replicated consumer reports a delivery only once its Raft group has applied it.
        const positions = await eventually(async () => {
          const reported = await readPositions(api, stream);
          for (const [deliveries] of Object.values(reported)) assert.equal(deliveries, 5);
          return reported;
        });
        const [snapshots, eventCount] = [countSnapshots(story.cluster), events.getReceived()];

        assert.deepEqual([...(await fillRaftLogs(api, stream, names))].sort(), names.toSorted());

        await eventually(async () => assert.equal(countSnapshots(story.cluster), snapshots + 3 * names.length));
        assert.deepEqual(await readPositions(api, stream), positions);
        assert.equal(events.getReceived(), eventCount, "samples and advisories");
        await assertMessages(3);
        for (const name of names) await api.request(`CONSUMER.LEADER.STEPDOWN.${stream}.${name}`);
        await eventually(async () => assert.deepEqual(await readPositions(api, stream), positions));
        for (const [name, [first, ...others]] of pending) {
          assert.ok(first);
          await eventually(() => answer(nc, [first], "-NAK"));
          const again = await fetchMessages(nc, stream, name, 1);
          assert.deepEqual([again[0]?.sequence, again[0]?.tries], [first.sequence, 3]);
          await answer(nc, [...again, ...others]);
        }
        await assertMessages(12);
      }
    });
  });
