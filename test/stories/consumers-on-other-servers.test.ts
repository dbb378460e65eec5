/** Up to 2.14, the snapshot of a stream lacks the consumers whose files are not on its leader. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { readBackup, type StoredStream } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import { findBackups } from "../../src/cluster/apply/find-backups.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { extractArchive } from "../../src/extract/extract-archive.ts";
import type { ConsumerInfo } from "../../src/jetstream/api-types.ts";
import type { Session } from "../../src/jetstream/session.ts";
import type { RestoreOptions } from "../../src/restore/plan/restore-plan.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { scenarioVersions } from "../support/cluster-harness/scenario-versions.ts";
import { eventually } from "../support/eventually.ts";
import { fillStream } from "../support/fill.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import { jsRequest } from "../support/js-request.ts";
import { answer, fetchMessages } from "../support/pull.ts";
import { StoryCluster } from "../support/story-cluster.ts";
import { StoryServer } from "../support/story-server.ts";
import { createConsumer, createStream } from "../support/stream-setup.ts";

const tool = "relight test";

async function assertContinues(nc: NatsConnection, stream = "S"): Promise<void> {
  const [next] = await fetchMessages(nc, stream, "away", 1);
  assert.equal(next?.sequence, 11);
}

for (const version of scenarioVersions(["2.9", "2.10", "2.14"], ["2.14"])) {
  describe(`a consumer that is not in the snapshot of a ${version} cluster`, () => {
    let story: StoryCluster;
    let nc: NatsConnection;
    let stored: StoredStream;

    before(async () => {
      story = await StoryCluster.start(version);
      nc = story.session.api.connection;
      await createStream(nc, { name: "S", subjects: ["s.>"], num_replicas: 3 });
      await fillStream(nc, "S", { messages: 50, size: 300, kind: "json", subjects: ["s.a"] });
      for (const config of [
        { durable_name: "away", num_replicas: 1 },
        { durable_name: "memory", mem_storage: true },
      ]) {
        await createConsumer(nc, "S", { ...config, ack_wait: 3_600_000_000_000 });
        await answer(nc, (await fetchMessages(nc, "S", config.durable_name, 15)).slice(0, 10));
      }
      const directory = join(story.directory, "S");
      await eventually(async () => {
        const { manifest } = await backupStream(story.session, { stream: "S", directory, tool, force: true });
        if (manifest.content.consumers.length > 0) await jsRequest(nc, "STREAM.LEADER.STEPDOWN.S");
        const found = manifest.consumers.map(({ archived, ack_floor }) => `${archived} at ${ack_floor.stream_seq}`);
        assert.deepEqual(found, ["absent at 10", "absent at 10"]);
      });
      stored = (await readBackup(directory))[0] ?? assert.fail();
    });
    after(() => story[Symbol.asyncDispose]());

    const restore = async (session: Session, options: Partial<RestoreOptions>): Promise<string> => {
      const [result] = await restoreStreams(session, {
        sources: directorySources([stored]),
        ifExists: "fail",
        ...options,
        tool,
      });
      assert.ok(result?.status === "restored", JSON.stringify(result));
      return [...result.plan.changes, ...result.plan.warnings, ...result.done.outcome.notes].join("\n");
    };

    it("comes back in the cluster, and continues after what it had acknowledged", async () => {
      const said = await restore(story.session, { ifExists: "replace" });
      assert.match(said, /consumers "away".*"memory": recreated from the manifest/);
      assert.doesNotMatch(said, /"memory" is behind its previous position/);
      await assertContinues(nc);
      const { config } = await jsRequest<ConsumerInfo>(nc, "CONSUMER.INFO.S.away");
      assert.deepEqual([config.deliver_policy, config.num_replicas], ["all", 1]);
    });

    it("comes back on single servers: whole, in part, under another name, and in memory", async () => {
      const cut = { select: { subjects: ["s.a"] } };
      for (const target of ["2.10", "2.15"]) {
        await using server = await StoryServer.start(target);
        for (const options of [{}, { cut }, { as: "T" }, { storage: "memory" }] as Partial<RestoreOptions>[]) {
          await restore(server.session, { replicas: 1, ...options });
          await assertContinues(server.nc, options.as);
          await server.session.api.deleteStream(options.as ?? "S");
        }
      }
    });

    it("is extracted into a store", async () => {
      await using server = await LocalServer.start({ version });
      await server.terminate("SIGTERM");
      await extractArchive(stored, { storeDirectory: server.storeDirectory });
      await server.launch();
      const client = await connect({ servers: server.url });
      await assertContinues(client).finally(() => client.close());
    });

    it("counts as backed up in a recovery", async () => {
      const { backups } = await findBackups([stored.path]);
      assert.deepEqual(backups[0]?.backup.consumers, [
        { name: "away", ackFloor: 10 },
        { name: "memory", ackFloor: 0 },
      ]);
    });
  });
}
