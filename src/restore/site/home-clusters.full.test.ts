import assert from "node:assert/strict";
import { it } from "node:test";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../../../test/support/eventually.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { publishOne } from "../../../test/support/publish.ts";
import { commandsIn } from "../../../test/support/site/site-commands.ts";
import { freePorts } from "../../drill/servers/free-ports.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";

const accounts = `accounts {
  APP: { jetstream: enabled, users: [{ user: app, password: p }] }
  SYS: { users: [{ user: sys, password: p }] }
}
system_account: SYS`;

/** Two servers in the cluster east, and two in west. */
async function startSuperCluster(version: string, stack: AsyncDisposableStack): Promise<LocalServer[]> {
  const ports = await freePorts(8);
  const gateways = ["east", "west"].map((name, at) => ({
    name,
    urls: ports.slice(4 + 2 * at, 6 + 2 * at).map((port) => `nats://127.0.0.1:${port}`),
  }));
  return await Promise.all(
    ["east", "east", "west", "west"].map(async (name, at) => {
      const cluster = { name, port: ports[at] ?? 0, routes: name === "east" ? ports.slice(0, 2) : ports.slice(2, 4) };
      const gateway = `gateway { name: ${name}, listen: "127.0.0.1:${ports[4 + at]}", gateways: ${JSON.stringify(gateways)} }`;
      return stack.use(
        await LocalServer.start({ version, name: `n${at}`, cluster, config: `${accounts}\n${gateway}` }),
      );
    }),
  );
}

for (const [version, ifExists] of [
  ["2.12", "merge"],
  ["2.15", "fail"],
] as const) {
  it(`restores each stream of a super-cluster into the cluster that it was in, on ${version} (${ifExists})`, async () => {
    await using stack = new AsyncDisposableStack();
    const [east, , west] = (await startSuperCluster(version, stack)) as [LocalServer, LocalServer, LocalServer];
    const nc = await connect({ servers: west.url, user: "app", pass: "p" });
    stack.defer(() => nc.close());
    const configs = { ONE: {}, TWO: { num_replicas: 2 }, MEMORY: { storage: "memory" } };
    for (const [name, config] of Object.entries(configs)) {
      await eventually(() => jsRequest(nc, `STREAM.CREATE.${name}`, { name, subjects: [name], ...config }), 500);
      await eventually(() => publishOne(nc, { subject: name, payload: "x", headers: [["Nats-Msg-Id", "1"]] }), 500);
    }
    const relight = await commandsIn(east);
    const flags = `--all-accounts -s ${east.url} --system-user sys --system-password p --user app --password p`.split(
      " ",
    );
    await eventually(() => relight(0, "backup", flags), 1_000);
    for (const name of Object.keys(configs)) await jsRequest(nc, `STREAM.DELETE.${name}`);
    await relight(0, "restore", "latest", "--yes", "--if-exists", ifExists, flags);
    for (const name of Object.keys(configs)) {
      const { cluster, config, state } = await jsRequest<StreamInfo>(nc, `STREAM.INFO.${name}`);
      assert.deepEqual([name, cluster?.name, config.placement, state.messages], [name, "west", undefined, 1]);
    }
  });
}
