import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { fileURLToPath } from "node:url";
import { clusterVersions } from "../../../test/support/cluster-versions.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { readBackup } from "../../archive/read-backup.ts";
import type { StreamBackupEvent } from "../../backup/stream/backup-events.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import { LocalCluster } from "../../drill/servers/local-cluster.ts";
import { directorySources } from "../../source/directory-source.ts";
import { openSettingsSession } from "./connect.ts";
import { resolveConnectionSettings } from "./resolve-connection-settings.ts";

const pem = (name: string): string => fileURLToPath(new URL(`../../../testdata/tls/${name}.pem`, import.meta.url));

const options = { ifExists: "side-by-side", as: "COPY", replicas: 1 } as const;

for (const version of clusterVersions("2.10", "2.15")) {
  for (const [certificate, host] of [
    ["server", "127.0.0.1"],
    ["name-only", "localhost"],
  ] as const) {
    it(`a cluster of nats-servers ${version} with TLS, of which one server is given as ${host}: others take over when that one dies`, async () => {
      await using cluster = await LocalCluster.start({
        version,
        tls: { cert: pem(certificate), key: pem(`${certificate}-key`) },
      });
      const [first] = cluster.servers;
      assert.ok(first);
      const flags = {
        server: `tls://${host}:${first.port}`,
        tlsca: pem("ca"),
        context: false,
        timeout: "10s",
      } as const;
      await using session = await openSettingsSession(resolveConnectionSettings(flags, {}), { environment: {} });
      const { connection } = session.api;
      await createStream(connection, { name: "THREE", subjects: ["three"] }, { replicas: 3 });
      await fillStream(connection, "THREE", { messages: 1_000, size: 16_384, kind: "random", subjects: ["three"] });
      await inTemporaryDirectory(async (home) => {
        const directory = join(home, "backup");
        let killed: Promise<void> | undefined;
        const onEvent = ({ kind }: StreamBackupEvent): void => {
          if (kind === "started") killed ??= first.terminate("SIGTERM");
        };
        const { manifest } = await backupStream(session, { stream: "THREE", directory, tool: "test", onEvent });
        await killed;
        assert.ok(!first.running);
        assert.equal(manifest.content.messages, 1_000);
        const stored = await readBackup(directory);
        const [restored] = await restoreStreams(session, {
          sources: directorySources(stored),
          ...options,
          tool: "test",
        });
        assert.equal(restored?.status, "restored", restored?.status === "failed" ? restored.error.message : "");
      });
    });
  }
}
