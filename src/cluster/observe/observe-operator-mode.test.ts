import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { makeOperatorMode } from "../../../test/support/operator-mode.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import { connect, openSettingsSession } from "../../jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../../jetstream/connection/resolve-connection-settings.ts";
import { resolveSystemSettings } from "../../jetstream/connection/resolve-system-settings.ts";
import { clusterStatus } from "../diagnose/cluster-status.ts";
import { isKnown } from "../state/known.ts";
import { observeCluster } from "./observe-cluster.ts";

for (const version of ["2.10", "2.15"]) {
  describe(`a standalone server in operator mode, ${version}`, () => {
    it("is one account to both credentials, and green", async () => {
      await using resources = new AsyncDisposableStack();
      const home = mkdtempSync(join(tmpdir(), "relight-operator-"));
      resources.defer(() => rmSync(home, { recursive: true }));
      const operator = makeOperatorMode();
      const creds = join(home, "user.creds");
      const systemCreds = join(home, "system.creds");
      writeFileSync(creds, operator.user().creds);
      writeFileSync(systemCreds, operator.systemUser().creds);
      const server = resources.use(await LocalServer.start({ version, name: "alone", config: operator.config }));
      const settings = resolveConnectionSettings({ server: server.url, creds, context: false }, {});
      const session = resources.use(await openSettingsSession(settings, { environment: {} }));
      await createStream(session.api.connection, { name: "ORDERS", subjects: ["orders.>"] });
      const systemSettings = resolveSystemSettings({ systemCreds }, settings, {});
      assert.ok(systemSettings);
      const system = await connect(systemSettings, { environment: {} });
      resources.defer(() => system.close());

      const probe = await observeCluster({ account: session.api, system });
      assert.deepEqual([probe.sight.system, probe.sight.account], ["answers", operator.account]);
      assert.deepEqual(
        probe.accounts.map(({ name, inventory, streams }) => [name, inventory, streams.map((stream) => stream.name)]),
        [[operator.account, "complete", ["ORDERS"]]],
      );
      const [stream] = probe.accounts[0]?.streams ?? [];
      assert.ok(stream && isKnown(stream.replicas));
      assert.equal(stream.replicas.length, 1);
      const status = clusterStatus({
        format: "relight-cluster-picture",
        formatVersion: 1,
        earlier: null,
        later: probe,
      });
      assert.deepEqual([status.light, status.notSeen], ["green", []], JSON.stringify(status));
    });
  });
}
