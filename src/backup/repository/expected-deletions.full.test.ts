import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../../../test/support/eventually.ts";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { Repository } from "../../repository/repository.ts";
import { selectStreams } from "../../source/select-streams.ts";
import { followStreams } from "../follow/follow-streams.ts";
import { backupToRepository, type RepositoryBackup } from "./backup-to-repository.ts";

const options = { tool: "test", allowEmpty: true, expectDeletions: ["*"] };

describe("expected deletions", () => {
  for (const version of testedVersions(["2.15"], "2.10")) {
    it(`RT-53: a cluster of ${version} tells a deletion from a wiped server and from a wiped cluster`, async () => {
      await using story = await StoryCluster.start(version);
      const { cluster, session } = story;
      const { api } = session;
      const repository = await Repository.init(new MemoryStore(), undefined);
      // A request that is sent while the client reconnects is lost.
      const waitForCluster = async (): Promise<void> => {
        await cluster.ready();
        await eventually(() => api.connection.request("$JS.API.INFO", "", { timeout: 2_000 }));
      };
      const lostStreams = async (): Promise<string[]> => {
        const { losses, results } = await backupToRepository(repository, session, options);
        assert.ok(results.every(({ status }) => status === "stored"));
        return losses.map(({ stream }) => stream);
      };
      for (const [name, num_replicas] of [
        ["T1", 1],
        ["T2", 1],
        ["T3", 3],
      ] as const) {
        await createStream(api.connection, { name, subjects: [name], num_replicas });
        await api.connection.request(name, "message", { timeout: 20_000 });
      }
      await eventually(lostStreams);
      await api.deleteStream("T1");
      assert.deepEqual(await lostStreams(), []);

      const host = (await api.streamInfo("T2")).cluster?.leader ?? "";
      await cluster.wipe(host);
      await cluster.node(host).launch();
      await waitForCluster();
      assert.deepEqual(await eventually(lostStreams, 500), ["T2"]);

      for (const { name } of cluster.servers) await cluster.wipe(name);
      await Promise.all(cluster.servers.map((server) => server.launch()));
      await waitForCluster();
      await eventually(() => createStream(api.connection, { name: "T4", subjects: ["T4"] }));
      assert.deepEqual(await eventually(lostStreams, 500), ["T2", "T3"]);
    });
  }

  it("RT-50: a follower reports no loss, and follows a recreated tenant", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { repository, server } = story;
    await using resources = new AsyncDisposableStack();
    const application = resources.adopt(await connect({ servers: server.server.url }), (client) => client.close());
    const create = async (name: string, messages: number): Promise<void> => {
      await createStream(application, { name, subjects: [`${name}.>`] });
      await story.publish(name, messages);
    };
    const hasLatest = (expected: readonly string[]): Promise<void> =>
      eventually(async () => {
        const latest = await selectStreams(repository, { snapshot: "latest", streams: [] });
        assert.deepEqual(
          latest.map(({ entry }) => `${entry.stream} ${entry.messages}`),
          expected,
        );
      }, 250);
    for (const name of ["T1", "T2"]) await create(name, 5);
    const backups: RepositoryBackup[] = [];
    const stop = new AbortController();
    const following = followStreams(repository, {
      ...options,
      signal: stop.signal,
      connect: async () => ({ sessions: [server.session], unreachable: [] }),
      snapshotEveryMs: 3_600_000,
      onSnapshot: (backup) => backups.push(backup),
    });
    resources.defer(async () => {
      stop.abort();
      await following;
    });
    await hasLatest(["T1 5", "T2 5"]);

    for (const name of ["T1", "T2"])
      await application.request(`$JS.API.STREAM.DELETE.${name}`, "", { timeout: 20_000 });
    await create("T2", 1);
    await hasLatest(["T2 1"]);
    await story.publish("T2", 2);
    await hasLatest(["T2 3"]);
    assert.deepEqual(
      backups.flatMap(({ snapshot }) => snapshot.unexpected),
      [],
    );
  });
});
