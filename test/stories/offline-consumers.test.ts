import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { readBackup } from "../../src/archive/read-backup.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import type { ConsumerInfo } from "../../src/jetstream/api-types.ts";
import { clusterVersions } from "../support/cluster-versions.ts";
import { jsRequest } from "../support/js-request.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { publishAll } from "../support/publish.ts";
import { runRelight, summaryOf } from "../support/relight-process.ts";
import { StoryCluster } from "../support/story-cluster.ts";
import { createConsumer, createStream } from "../support/stream-setup.ts";

for (const version of clusterVersions("2.10", "2.15")) {
  describe(`a healthy stream on a cluster of nats-servers ${version}, with some of its consumers on a dead server`, () => {
    it("is backed up with the other consumers, and the missing ones are reported", async () => {
      await using story = await StoryCluster.start(version);
      const { cluster, session, directory } = story;
      const nc = session.api.connection;
      await createStream(nc, { name: "THREE", subjects: ["THREE"] }, { replicas: 3 });
      const names = Array.from({ length: 24 }, (_, index) => `c${String(index).padStart(2, "0")}`);
      for (const durable_name of names) await createConsumer(nc, "THREE", { durable_name, num_replicas: 1 });
      await publishAll(
        nc,
        Array.from({ length: 50 }, (_, index) => ({ subject: "THREE", payload: `${index}` })),
      );
      const { cluster: group } = await session.api.streamInfo("THREE");
      const hosts = new Map<string, string>();
      for (const name of names) {
        const info = await jsRequest<ConsumerInfo>(nc, `CONSUMER.INFO.THREE.${name}`);
        hosts.set(name, info.cluster?.leader ?? "");
      }
      const host = [...hosts.values()].find((server) => server !== group?.leader) ?? "";
      const lost = names.filter((name) => hosts.get(name) === host);
      const kept = names.filter((name) => hosts.get(name) !== host);
      assert.ok(lost.length > 0 && kept.length > 0);
      await cluster.node(host).terminate("SIGTERM");
      const others = cluster.servers.filter(({ name }) => name !== host).map(({ url }) => url);
      const server = ["--server", others.join(",")];
      await cluster.ready(undefined, [host]);

      const all = join(directory, "all");
      const run = await runRelight(directory, ["account", "backup", all, "--json", ...server]);
      assert.equal(run.code, 0, run.stdout + run.stderr);
      const [stored] = await readBackup(join(all, "THREE"));
      assert.equal(stored?.manifest?.content.messages, 50);
      assert.deepEqual(stored?.manifest?.consumers.map(({ name }) => name).sort(), kept);
      const notes = stored?.manifest?.notes.join("\n") ?? "";
      for (const name of lost)
        assert.match(notes, new RegExp(`"${name}".* did not respond and .* not backed up: consumer is offline`));

      const files = join(directory, "files");
      const older = await runRelight(directory, [
        "account",
        "backup",
        files,
        "--layout",
        "config",
        "--json",
        ...server,
      ]);
      assert.equal(older.code, 0, older.stdout + older.stderr);
      const [made] = summaryOf(older).streams as readonly { readonly files: readonly string[] }[];
      assert.deepEqual(made?.files.toSorted(), [
        "stream_THREE.json",
        ...kept.map((name) => `stream_THREE_consumer_${name}.json`),
      ]);

      await using single = await LocalServer.start({ version });
      const there = ["--replicas", "1", "--server", single.url];
      await using target = await openTestSession(single.url);
      // Before 2.15 an archive has only the consumers of the stream's leader. The others come from the manifest.
      for (const path of [all, files]) {
        const restored = await runRelight(directory, ["account", "restore", path, ...there]);
        assert.equal(restored.code, 0, restored.stdout + restored.stderr);
        assert.deepEqual((await target.api.consumerNames("THREE")).sort(), kept);
        await target.api.deleteStream("THREE");
      }
    });
  });
}
