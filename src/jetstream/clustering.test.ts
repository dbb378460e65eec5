import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../test/support/eventually.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { knownClustering, mayBeClustered } from "./clustering.ts";
import { findStreamServer } from "./stream-server.ts";

const users = [
  { user: "app", password: "p" },
  { user: "viewer", password: "p", permissions: { publish: { allow: ["$JS.API.STREAM.INFO.*"] } } },
];
const accounts = [{ name: "APP", users }];
const logIn = ({ url }: LocalServer, user: string) => openTestSession(url.replace("//", `//${user}:p@`));

for (const version of testedVersions(["2.12"], "2.10", "2.11", "2.14", "2.15"))
  describe(`clustering on ${version}`, () => {
    it("takes a server that only has a cluster name for standalone, also after its restart", async () => {
      await using server = await LocalServer.start({ version, name: "n1", accounts, config: "cluster { name: prod }" });
      await using app = await logIn(server, "app");
      await using viewer = await logIn(server, "viewer");
      for (const { api } of [app, viewer]) {
        assert.equal(api.info?.cluster, "prod");
        assert.deepEqual([api.topology, findStreamServer(api)?.isClustered], ["standalone", false]);
      }
      const formerId = app.api.info?.server_id;
      await server.restart();
      await eventually(async () => {
        assert.notEqual(app.api.info?.server_id, formerId);
        assert.equal(app.api.topology, "standalone");
      });
    });

    it("takes a cluster that hides its peers for a cluster, with and without a meta leader", async () => {
      const routes = await freePorts(2);
      const start = (index: number) =>
        LocalServer.start({
          version,
          name: `n${index}`,
          accounts,
          cluster: { name: "prod", port: routes[index] ?? 0, routes, unadvertised: true },
        });
      await using first = await start(0);
      await using early = await logIn(first, "app");
      assert.ok(mayBeClustered(early.api));
      await using _second = await start(1);
      await eventually(() => early.api.connection.request("$JS.API.STREAM.INFO.NONE"));
      for (const user of ["app", "viewer"])
        await eventually(async () => {
          await using session = await logIn(first, user);
          assert.equal(session.api.info?.connect_urls, undefined);
          assert.equal(knownClustering(session.api.connection), true);
        });
    });
  });
