import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { awaitServers } from "../../test/support/await-servers.ts";
import { eventually } from "../../test/support/eventually.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { publishOne } from "../../test/support/publish.ts";
import { pasteIntoShell } from "../../test/support/relight-process.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import type { StreamInfo } from "../jetstream/api-types.ts";

const accounts = `accounts {
  APP: { jetstream: enabled, users: [{ user: app, password: p }] }
  BANK: { jetstream: enabled, users: [{ user: bank, password: p }] }
  SYS: { users: [{ user: sys, password: p }] }
}
system_account: SYS`;

/** Starts one server for each entry of `regions`, in the cluster of that name and with the tag geo:<name>. */
async function startSupercluster(
  stack: AsyncDisposableStack,
  version: string,
  regions: readonly string[],
): Promise<LocalServer[]> {
  const ports = await freePorts(2 * regions.length);
  const members = regions.map((region, index) => ({
    region,
    routePort: ports[2 * index] ?? 0,
    gatewayPort: ports[2 * index + 1] ?? 0,
  }));
  const byRegion = Map.groupBy(members, ({ region }) => region);
  const gateways = [...byRegion].map(([name, peers]) => ({
    name,
    urls: peers.map(({ gatewayPort }) => `nats://127.0.0.1:${gatewayPort}`),
  }));
  const servers = members.map(async ({ region, routePort, gatewayPort }, index) => {
    const cluster = {
      name: region,
      port: routePort,
      routes: byRegion.get(region)?.map((peer) => peer.routePort) ?? [],
    };
    const gateway = `gateway { name: ${region}, listen: "127.0.0.1:${gatewayPort}", gateways: ${JSON.stringify(gateways)} }`;
    const options = { version, name: `${region}${index}`, cluster, tags: [`geo:${region}`] };
    return stack.use(await LocalServer.start({ ...options, config: `${accounts}\n${gateway}` }));
  });
  return await Promise.all(servers);
}

async function createStream(connection: NatsConnection, name: string, config: object, payload: string): Promise<void> {
  await eventually(() => jsRequest(connection, `STREAM.CREATE.${name}`, { name, subjects: [name], ...config }), 500);
  await eventually(() => publishOne(connection, { subject: name, payload, headers: [["Nats-Msg-Id", "1"]] }), 500);
}

async function describeStream(connection: NatsConnection, name: string): Promise<string> {
  const { cluster, config, state } = await jsRequest<StreamInfo>(connection, `STREAM.INFO.${name}`);
  const { message } = await jsRequest<{ message: { data: string } }>(connection, `STREAM.MSG.GET.${name}`, { seq: 1 });
  return `${cluster?.name} R${config.num_replicas} ${state.messages} ${atob(message.data)}`;
}

for (const [version, quorum, regions] of [
  ["2.12", "kept", ["east", "east", "east", "west", "west"]],
  ["2.15", "lost", ["east", "east", "east", "west", "west", "west"]],
] as const) {
  it(`the printed command restores a lost region's streams in each account (${version}, meta quorum ${quorum})`, async () => {
    await using stack = new AsyncDisposableStack();
    const servers = await startSupercluster(stack, version, regions);
    const [east] = servers as [LocalServer];
    const west = servers.slice(regions.indexOf("west")) as [LocalServer, ...LocalServer[]];
    const open = async ({ url }: LocalServer, user: string): Promise<NatsConnection> => {
      const connection = await connect({ servers: url, user, pass: "p" });
      stack.defer(() => connection.close());
      return connection;
    };
    const app = await open(east, "app");
    const bank = await open(east, "bank");
    await createStream(app, "ORDERS", {}, "decoy");
    await createStream(await open(west[0], "bank"), "ORDERS", { num_replicas: 2 }, "bank");
    await createStream(app, "PLACED", { placement: { cluster: "west" } }, "placed");
    await createStream(app, "TAGGED", { placement: { tags: ["geo:west"] } }, "tagged");
    const decoy = await jsRequest<StreamInfo>(app, "STREAM.INFO.ORDERS");

    const home = east.directory;
    await mkdir(join(home, "nats/context"), { recursive: true });
    for (const user of ["app", "bank", "sys"]) {
      await writeFile(join(home, `nats/context/${user}.json`), JSON.stringify({ url: east.url, user, password: "p" }));
    }
    await mkdir(join(home, "relight"));
    const configuration = `context: [app, bank]\nsystem_context: sys\nrepository: ${join(home, "repository")}\n`;
    await writeFile(join(home, "relight/relight.yaml"), configuration);
    const paste = async (code: number, line: string): Promise<string> => {
      const run = await pasteIntoShell(home, line, {});
      assert.equal(run.code, code, `${line}\n${run.stdout}${run.stderr}`);
      return run.stdout;
    };
    await paste(0, "relight init --no-encryption");
    await awaitServers({ servers: east.url, user: "sys", pass: "p" }, servers.length);
    await paste(0, "relight backup");
    await createStream(await open(west[0], "app"), "UNSAVED", { num_replicas: west.length }, "lost");
    await eventually(() => paste(0, "relight cluster status --once"), 1_000);

    await Promise.all(west.map((server) => server.terminate("SIGKILL")));
    const command = await eventually(async () => {
      const status = await paste(3, "relight cluster status");
      return /relight cluster apply --gone .*--cluster east.*/.exec(status)?.[0] ?? assert.fail(status);
    });
    assert.doesNotMatch(await paste(0, `${command} --yes`), /No loss is recorded/);
    await paste(0, "relight cluster status");
    await createStream(app, "UNSAVED", {}, "again");
    assert.equal(await describeStream(app, "UNSAVED"), "east R1 1 again");

    assert.equal(await describeStream(bank, "ORDERS"), "east R2 1 bank");
    assert.equal(await describeStream(app, "PLACED"), "east R1 1 placed");
    assert.equal(await describeStream(app, "TAGGED"), "east R1 1 tagged");
    assert.equal(await describeStream(app, "ORDERS"), "east R1 1 decoy");
    const { config, created } = await jsRequest<StreamInfo>(app, "STREAM.INFO.ORDERS");
    assert.deepEqual([config, created], [decoy.config, decoy.created]);
    await paste(0, "relight cluster status");
  });
}
