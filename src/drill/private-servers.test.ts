import assert from "node:assert/strict";
import { once } from "node:events";
import { readdir, readFile, readlink, stat } from "node:fs/promises";
import { createConnection, createServer } from "node:net";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { connect, credsAuthenticator } from "@nats-io/transport-node";
import { MergeScene } from "../../test/support/memory-jetstream/merge-scene.ts";
import { MemoryStore } from "../../test/support/memory-store.ts";
import { addStream } from "../../test/support/site/fill-site.ts";
import { TestSite } from "../../test/support/site/test-site.ts";
import { backupToRepository } from "../backup/repository/backup-to-repository.ts";
import { SiteAccess } from "../jetstream/accounts/site-access.ts";
import { resolveConnectionSettings } from "../jetstream/connection/resolve-connection-settings.ts";
import { Repository } from "../repository/repository.ts";
import { drillCluster } from "./cluster/drill-cluster.ts";
import { drillRestore } from "./restore/drill-restore.ts";
import { findServer } from "./servers/find-server.ts";
import { LocalCluster } from "./servers/local-cluster.ts";
import { LocalServer } from "./servers/local-server.ts";
import { randomSecret } from "./servers/server-config.ts";
import { drillSite } from "./site/drill-site.ts";
import { SiteServers } from "./site/site-servers.ts";

const options = { snapshot: "latest", streams: [], keys: {}, serverVersion: "2.15", tool: "relight test" };

/** Asks the kernel, so that no port is missed. */
async function listeningPorts(pid: number): Promise<number[]> {
  const descriptors = await readdir(`/proc/${pid}/fd`);
  const links = await Promise.all(descriptors.map((fd) => readlink(`/proc/${pid}/fd/${fd}`).catch(() => "")));
  const tables = await Promise.all(
    ["tcp", "tcp6"].map((name) => readFile(`/proc/net/${name}`, "utf8").catch(() => "")),
  );
  return tables
    .flatMap((table) => table.split("\n").map((line) => line.trim().split(/\s+/)))
    .filter((fields) => fields[3] === "0A" && links.includes(`socket:[${fields[9]}]`))
    .map(([, address = ""]) => Number.parseInt(address.split(":")[1] ?? "", 16));
}

/** Returns all that the port sends until it closes the connection, or accepts the login. */
async function exchange(port: number, request: string): Promise<string> {
  const socket = createConnection({ host: "127.0.0.1", port }).setEncoding("utf8");
  let response = "";
  socket.on("error", () => {});
  socket.on("data", (text: string) => {
    response += text;
    if (response.includes("PONG")) socket.destroy();
  });
  socket.write(request);
  await new Promise((resolve) => socket.once("close", resolve));
  return response;
}

/** No login, and the fixed ones that these servers or the tests have ever had. */
const logins = [
  {},
  ...[
    ["drill0", "drill"],
    ["app", "app"],
    ["sys", "sys"],
    ["route", ""],
  ].map(([user, pass]) => ({ user, pass })),
];

/** NaN for a server without a cluster. */
async function readRoutePort({ directory }: LocalServer): Promise<number> {
  const config = await readFile(join(directory, "server.conf"), "utf8");
  return Number(/cluster \{.*?listen: "127.0.0.1:(\d+)"/.exec(config)?.[1]);
}

/** Checks a running server, and returns its secrets and its number of open ports. */
async function assertPrivate(server: LocalServer): Promise<{ ports: number; secrets: string[] }> {
  const ports = await listeningPorts(server.pid);
  const routePort = await readRoutePort(server);
  for (const port of ports) {
    if (server.monitorUrl && port === Number(new URL(server.monitorUrl).port)) {
      for (const path of ["", "varz", "jsz?accounts=1", "connz", "routez", "healthz", "debug/vars"])
        assert.match(await exchange(port, `GET /${path} HTTP/1.0\r\n\r\n`), /^HTTP\/1\.0 404/, path);
      continue;
    }
    for (const login of logins) {
      const response = await exchange(port, `CONNECT ${JSON.stringify(login)}\r\nPING\r\n`);
      if (port === routePort) assert.doesNotMatch(response, /INFO|PONG/);
      else assert.match(response, /-ERR 'Authorization Violation'/, JSON.stringify(login));
    }
  }
  const config = join(server.directory, "server.conf");
  for (const path of [server.directory, server.storeDirectory, server.logPath, config])
    assert.equal((await stat(path)).mode & 0o077, 0, path);
  const secrets = [...new Set((await readFile(config, "utf8")).match(/\b[0-9a-f]{48}\b/g))];
  const visible = [`/proc/${server.pid}/cmdline`, server.logPath].map((path) => readFile(path, "utf8"));
  for (const text of await Promise.all(visible)) assert.ok(secrets.every((secret) => !text.includes(secret)));
  return { ports: ports.length, secrets };
}

const checked = new Error("the servers have been checked");

/** Runs a drill until `count` servers have started, checks each of them, and ends the drill there. */
async function checkServers(
  { mock }: TestContext,
  count: number,
  drill: () => Promise<unknown>,
  check: (server: LocalServer) => Promise<unknown> = async () => {},
): Promise<{ ports: number[]; secrets: string[] }> {
  const { launch } = LocalServer.prototype;
  const results: Awaited<ReturnType<typeof assertPrivate>>[] = [];
  const launching = mock.method(LocalServer.prototype, "launch", async function (this: LocalServer) {
    await launch.call(this);
    await check(this);
    if (results.push(await assertPrivate(this)) === count) throw checked;
  });
  await assert.rejects(drill(), checked);
  launching.mock.restore();
  return { ports: results.map(({ ports }) => ports), secrets: [...new Set(results.flatMap(({ secrets }) => secrets))] };
}

describe("a client without the secret gets nothing", { skip: process.platform !== "linux" && "needs /proc" }, () => {
  it("from the server of a restore drill, whose secret is new each time", async (context) => {
    const scene = new MergeScene();
    scene.publish(3);
    await backupToRepository(scene.repository, scene.server.session, { tool: options.tool });
    const drill = (): Promise<unknown> => drillRestore(scene.repository, options);
    const [first, second] = [await checkServers(context, 1, drill), await checkServers(context, 1, drill)];
    assert.deepEqual(first.ports, [1]);
    assert.notDeepEqual(first.secrets, second.secrets);
  });

  it("from the client, route and monitoring ports of a cluster drill", async (context) => {
    const { ports } = await checkServers(context, 3, () => drillCluster({ tool: options.tool }));
    assert.deepEqual(ports, [3, 3, 3]);
  });

  it("from the peers of a killed server, by listening on its route port", async () => {
    await using cluster = await LocalCluster.start({ version: options.serverVersion, size: 2, secret: randomSecret() });
    const victim = cluster.node("n2");
    const port = await readRoutePort(victim);
    await victim.kill();
    const listener = createServer().listen(port, "127.0.0.1");
    const signal = AbortSignal.timeout(60_000);
    const [socket] = await once(listener, "connection", { signal }).finally(() => listener.close());
    const [received] = await once(socket, "data", { signal }).finally(() => socket.destroy());
    const tlsHandshake = 0x16;
    assert.equal(received[0], tlsHandshake);
  });

  it("from the clustered hub and the leaf node of a site drill", async (context) => {
    await using site = await TestSite.start({ version: options.serverVersion });
    const { key, jwt } = site.system;
    const layout = {
      hub: { domain: "hub", servers: 3, accounts: [] },
      leaves: [{ domain: "leaf", servers: 1, accounts: [] }],
    } as const;
    const serverOptions = {
      binary: (await findServer({ version: options.serverVersion })).path,
      operator: { jwts: [site.operatorJwt], systemAccount: key, preload: { [key]: jwt } },
      linkCreds: () => site.systemCreds,
      standIns: new Map(),
    };
    const { ports } = await checkServers(context, 4, () => SiteServers.start(layout, serverOptions));
    assert.deepEqual(ports, [4, 4, 4, 1]);
  });

  it("from a site drill, even as a user of the real site", async (context) => {
    context.mock.timers.enable({ apis: ["Date"], now: Date.now() - 60_000 });
    await using site = await TestSite.start({ version: options.serverVersion, accounts: ["SHOP"] });
    const authenticators = [site.system, site.account("SHOP")].map(({ creds }) =>
      credsAuthenticator(Buffer.from(creds)),
    );
    context.mock.timers.reset();
    await addStream(site, "SHOP/A", 3);
    const flags = { server: site.url, context: false } as const;
    await using access = await SiteAccess.connect({
      base: resolveConnectionSettings(flags, {}),
      system: resolveConnectionSettings({ ...flags, creds: site.systemCreds }, {}),
      signingKeys: site.signingKeys,
    });
    const repository = await Repository.init(new MemoryStore(), undefined);
    await backupToRepository(repository, access, { tool: options.tool });
    const connects = context.mock.method(SiteAccess, "connect");
    const { crash } = SiteServers.prototype;
    context.mock.method(SiteServers.prototype, "crash", async function (this: SiteServers) {
      const areClosed = await Array.fromAsync(connects.mock.calls, async ({ result }) =>
        (await result)?.system.isClosed(),
      );
      assert.deepEqual(areClosed, [true], "open connections would log in at the ports of killed servers");
      return await crash.call(this);
    });
    // The second start follows the kill, when the server has all accounts and streams.
    await checkServers(
      context,
      2,
      () => drillSite(repository, options),
      async ({ url }) => {
        for (const authenticator of authenticators) {
          const login = connect({ servers: url, authenticator, reconnect: false }).then((connection) =>
            connection.close(),
          );
          await assert.rejects(login, /Authorization Violation/i);
        }
      },
    );
  });
});
