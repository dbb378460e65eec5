import assert from "node:assert/strict";
import { it } from "node:test";
import { connect } from "@nats-io/transport-node";
import { awaitServers } from "../../../test/support/await-servers.ts";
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

const configs = {
  ONE: {},
  TWO: { num_replicas: 2 },
  MEMORY: { storage: "memory" },
  SEALED: {},
  QUEUE: { retention: "interest", num_replicas: 2 },
};
const names = Object.keys(configs);

for (const version of ["2.10", "2.12", "2.15"]) {
  it(`restores each stream of a supercluster into its own cluster, on ${version}`, async () => {
    await using stack = new AsyncDisposableStack();
    const [east, , west] = (await startSuperCluster(version, stack)) as [LocalServer, LocalServer, LocalServer];
    const nc = await connect({ servers: west.url, user: "app", pass: "p" });
    stack.defer(() => nc.close());
    for (const [name, config] of Object.entries(configs)) {
      await eventually(() => jsRequest(nc, `STREAM.CREATE.${name}`, { name, subjects: [name], ...config }), 500);
      const worker = { stream_name: name, config: { durable_name: "worker", ack_policy: "explicit" } };
      await eventually(() => jsRequest(nc, `CONSUMER.CREATE.${name}.worker`, worker), 500);
      await eventually(() => publishOne(nc, { subject: name, payload: "x", headers: [["Nats-Msg-Id", "1"]] }), 500);
    }
    await jsRequest(nc, "STREAM.UPDATE.SEALED", { name: "SEALED", subjects: ["SEALED"], sealed: true });
    const relight = await commandsIn(east);
    const user = `-s ${east.url} --user app --password p`.split(" ");
    const site = [...user, ..."--all-accounts --system-user sys --system-password p".split(" ")];
    await awaitServers({ servers: east.url, user: "sys", pass: "p" }, 4);
    await relight(0, "backup", site);
    const deleteAll = async (): Promise<void> => {
      for (const name of names) await jsRequest(nc, `STREAM.DELETE.${name}`);
    };
    const assertAtHome = async (step: string): Promise<void> => {
      for (const name of names) {
        const { cluster, config, state } = await jsRequest<StreamInfo>(nc, `STREAM.INFO.${name}`);
        const found = [cluster?.name, config.placement, state.messages, config.sealed];
        assert.deepEqual(found, ["west", undefined, 1, name === "SEALED"], `${name} after ${step}`);
      }
    };

    await deleteAll();
    await relight(0, "restore", "latest", "--yes", site);
    await assertAtHome("a site restore");
    // No stream is left in west, so only its servers can show that it is available.
    await deleteAll();
    await relight(0, "restore", "latest", user);
    await assertAtHome("a restore without the system account");
    await deleteAll();
    await relight(0, "restore", "latest", "--yes", "--if-exists", "merge", user);
    await assertAtHome("a merge of deleted streams");
    await jsRequest(nc, "STREAM.PURGE.TWO");
    await relight(0, "undo", "TWO", "--yes", user);
    await assertAtHome("an undo");
    await relight(0, "restore", "latest", "--if-exists", "replace", "--safety-snapshot", user);
    await assertAtHome("a replacement");
  });
}
