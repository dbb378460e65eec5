import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { answer, fetchMessages } from "../../../test/support/pull.ts";
import { MetaGroup } from "../../../test/support/simulation/meta-group.ts";
import { createConsumer, createStream, purgeStream } from "../../../test/support/stream-setup.ts";
import { backupToRepository } from "../../backup/repository/backup-to-repository.ts";
import { LocalCluster } from "../../drill/servers/local-cluster.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { Repository } from "../../repository/repository.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { selectStreams } from "../../source/select-streams.ts";

const tool = "relight test";

// The cluster picks each receiver at random, so several streams make it likely that a bad pick occurs.
describe("replicated streams in a cluster of nats-server 2.15, 2.15 and 2.10", () => {
  let cluster: LocalCluster;
  before(async () => {
    cluster = await LocalCluster.start({ version: "2.15", node: (name) => (name === "n3" ? { version: "2.10" } : {}) });
  });
  after(() => cluster?.stop());

  for (const [leader, pick, count] of [
    ["2.15", 0, 6],
    ["2.10", 2, 3],
  ] as const) {
    it(`are merged with exact consumers under a meta leader on ${leader}`, async () => {
      await using system = await openTestSession(cluster.node("n1").url.replace("//", "//sys:sys@"));
      await using session = await openTestSession(cluster.node("n3").url);
      const meta = new MetaGroup(cluster, system.api.connection);
      await eventually(async () => assert.ok((await meta.elect(pick)).includes(`(${leader}.`)));
      const { connection: nc } = session.api;
      const names = Array.from({ length: count }, (_, index) => `S${pick}_${index}`);
      const forEach = (work: (name: string) => Promise<unknown>) => Promise.all(names.map(work));
      const publish = (subject: string, length: number) =>
        publishAll(
          nc,
          Array.from({ length }, () => ({ subject, payload: "x" })),
        );
      await forEach(async (name) => {
        await createStream(nc, { name, subjects: [name] }, { replicas: 3 });
        await createConsumer(nc, name, { durable_name: "worker", deliver_policy: "new" });
        await publish(name, 10);
        await answer(nc, await fetchMessages(nc, name, "worker", 4));
      });
      const repository = await Repository.init(new MemoryStore(), undefined);
      await backupToRepository(repository, session, { tool });
      await forEach((name) => purgeStream(nc, name));

      const states = await selectStreams(repository, { snapshot: "latest", streams: names });
      const sources = states.map((state) => new RepositorySource(repository, state));
      const results = await restoreStreams(session, { sources, ifExists: "merge", repository, tool });

      for (const result of results) assert.equal(result.status, "restored", "error" in result ? `${result.error}` : "");
      await forEach(async (name) => {
        await publish(name, 1);
        // The consumer's leader may be another replica than the one that has acknowledged the publish.
        await eventually(async () => {
          const { config, num_pending, num_ack_pending } = await jsRequest<ConsumerInfo>(
            nc,
            `CONSUMER.INFO.${name}.worker`,
          );
          assert.deepEqual([config.deliver_policy, num_pending + num_ack_pending], ["new", 7]);
        });
        await session.api.deleteStream(name);
      });
    });
  }
});
