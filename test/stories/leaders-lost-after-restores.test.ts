import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import type { ConsumerInfo, SequencePair } from "../../src/jetstream/api-types.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { assertSameStream } from "../support/compare-streams.ts";
import { eventually } from "../support/eventually.ts";
import { fillStream } from "../support/fill.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import { jsRequest } from "../support/js-request.ts";
import { answer, fetchMessages } from "../support/pull.ts";
import { readStream } from "../support/read-stream.ts";
import { StoryCluster } from "../support/story-cluster.ts";
import { createStream } from "../support/stream-setup.ts";
import { isLong } from "../support/tested-versions.ts";

const tool = "relight test";
const name = "ORDERS";

async function positionOf(nc: NatsConnection): Promise<{ readonly floor: SequencePair; readonly delivered: number }> {
  const { ack_floor, delivered } = await jsRequest<ConsumerInfo>(nc, `CONSUMER.INFO.${name}.WORKER`);
  return { floor: ack_floor, delivered: delivered.stream_seq };
}

for (const version of ["2.15", "2.14", "2.10"]) {
  describe(`a restore to three replicas, nats-server ${version}`, () => {
    // Not in every run: on a busy machine, a 2.15 group with two living replicas once had no leader for minutes.
    const skip = isLong ? false : "in the long run";
    it("is complete on the other replicas if the leader is killed right after the restore", { skip }, async () => {
      await using story = await StoryCluster.start(version);
      const { cluster, session, directory } = story;
      const { connection: nc } = session.api;
      await createStream(nc, { name, subjects: [`${name}.>`], num_replicas: 3 });
      await fillStream(nc, name, { messages: 4_000, size: 16 * 1024, kind: "random", subjects: [`${name}.a`] });
      const consumer = { durable_name: "WORKER", ack_policy: "explicit", ack_wait: 600e9, filter_subject: `${name}.>` };
      await jsRequest(nc, `CONSUMER.DURABLE.CREATE.${name}.WORKER`, { stream_name: name, config: consumer });
      const taken = await fetchMessages(nc, name, "WORKER", 20);
      await answer(nc, taken.slice(0, 12));
      const original = await readStream(nc, name);
      const path = join(directory, name);
      await backupStream(session, { stream: name, directory: path, tool });
      await session.api.deleteStream(name);

      const stored = await readBackup(path);
      const [result] = await restoreStreams(session, { sources: directorySources(stored), ifExists: "fail", tool });
      assert.equal(result?.status, "restored", JSON.stringify(result));
      assert.doesNotMatch(JSON.stringify(result), /still catching up/);
      const before = await positionOf(nc);
      const leader = (await session.api.streamInfo(name)).cluster?.leader;
      await cluster.servers.find((server) => server.name === leader)?.kill();

      const after = await eventually(() => positionOf(nc));
      const { consumer_seq, stream_seq } = after.floor;
      assert.deepEqual([consumer_seq, stream_seq], [before.floor.consumer_seq, before.floor.stream_seq]);
      // 2.15 may deliver unacknowledged messages again at once.
      assert.ok(
        after.delivered >= stream_seq && after.delivered <= before.delivered,
        JSON.stringify({ before, after }),
      );
      const left = await eventually(() => readStream(nc, name, { consumers: false }));
      assertSameStream({ ...original, consumers: [] }, left);
    });
  });
}
