import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import { connect } from "../../jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../../jetstream/connection/resolve-connection-settings.ts";
import { allStreams } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import { localOrigins } from "../state/observed-stream.ts";
import { observeCluster } from "./observe-cluster.ts";

const config = `
  accounts {
    SHOP { jetstream: enabled, users: [{ user: shop, password: shop }], imports: [
      { service: { account: BANK, subject: "$JS.API.CONSUMER.>" }, to: "bank.API.CONSUMER.>" }] }
    BANK { jetstream: enabled, exports: [{ service: "$JS.API.CONSUMER.>", response_type: Stream }] }
    SYS { users: [{ user: sys, password: sys }] }
  }
  system_account: SYS`;

for (const version of testedVersions(["2.15"], "2.10")) {
  describe(`origins in accounts of the server's configuration, on ${version}`, () => {
    it("are found through the imports that the server reports", async () => {
      await using resources = new AsyncDisposableStack();
      const server = resources.use(await LocalServer.start({ version, name: "n1", config }));
      const logIn = async (user: string) => {
        const settings = resolveConnectionSettings({ server: server.url, context: false, user, password: user }, {});
        return resources.adopt(await connect(settings, { environment: {} }), (connection) => connection.close());
      };
      const sources = [
        { name: "ORDERS", external: { api: "bank.API", deliver: "from.bank" } },
        { name: "OTHER", external: { api: "unknown.API", deliver: "from.unknown" } },
        { name: "ORDERS" },
      ];
      await createStream(await logIn("shop"), { name: "ALL", sources });

      const [copy] = allStreams(await observeCluster({ system: await logIn("sys") }));
      assert.ok(copy && isKnown(copy.config));
      assert.deepEqual(localOrigins(copy.config), ["BANK/ORDERS", "ORDERS"]);
    });
  });
}
