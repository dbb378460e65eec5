import { readFile, rm } from "node:fs/promises";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { freePorts } from "../../src/drill/servers/free-ports.ts";
import { LocalCluster } from "../../src/drill/servers/local-cluster.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { eventually } from "./eventually.ts";
import { jsRequest } from "./js-request.ts";

export interface MixedLayout {
  readonly topology: "leaf" | "cluster";
  readonly older: string;
  readonly newer: string;
  /** The server that Relight connects to. With a leaf, the streams are on the other one. */
  readonly connectedTo: "older" | "newer";
  readonly isEncrypted: boolean;
}

/** A newer hub with an older leaf node, or a cluster in which one of three servers has been upgraded. */
export interface MixedServers extends AsyncDisposable {
  /** The application's connection, which reaches the streams without a domain. */
  readonly nc: NatsConnection;
  /** Relight's connection flags. */
  readonly flags: readonly string[];
  /** Restarts the servers that hold the streams with empty disks. */
  loseDisks(): Promise<void>;
  /** How often a leaf link was closed because of a message's size. */
  closedLinks(): Promise<number>;
}

export async function startMixedServers(layout: MixedLayout): Promise<MixedServers> {
  await using stack = new AsyncDisposableStack();
  const start = layout.topology === "leaf" ? startHubAndLeaf : startCluster;
  const { servers, hosts, flags, ready } = await start(stack, layout);
  await ready();
  const nc = await connect({ servers: hosts.map(({ url }) => url), maxReconnectAttempts: -1, reconnectTimeWait: 100 });
  stack.defer(() => nc.close());
  const owned = stack.move();
  return {
    nc,
    flags,
    async loseDisks() {
      for (const host of hosts) await host.kill();
      for (const host of hosts) await rm(host.storeDirectory, { recursive: true });
      await Promise.all(hosts.map((host) => host.launch()));
      await ready();
      await eventually(() => jsRequest(nc, "INFO", undefined, { timeout: 2_000 }));
    },
    async closedLinks() {
      const logs = await Promise.all(servers.map(({ logPath }) => readFile(logPath, "utf8")));
      return logs.join().split("Leafnode connection closed: Maximum").length - 1;
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

interface Started {
  readonly servers: readonly LocalServer[];
  readonly hosts: readonly LocalServer[];
  readonly flags: readonly string[];
  readonly ready: () => Promise<unknown>;
}

const keyOf = ({ isEncrypted }: MixedLayout): string | undefined => (isEncrypted ? "encryption-key" : undefined);

async function startHubAndLeaf(stack: AsyncDisposableStack, layout: MixedLayout): Promise<Started> {
  const [port] = await freePorts(1);
  const start = async (name: string, version: string, leafnodes: string): Promise<LocalServer> => {
    const config = `leafnodes { ${leafnodes} }`;
    return stack.use(await LocalServer.start({ name, domain: name, version, encryptionKey: keyOf(layout), config }));
  };
  const hub = await start("hub", layout.newer, `listen: "127.0.0.1:${port}"`);
  const leaf = await start("leaf", layout.older, `remotes: [{ url: "nats://127.0.0.1:${port}" }]`);
  const [near, far] = layout.connectedTo === "newer" ? [hub, leaf] : [leaf, hub];
  const probe = await connect({ servers: near.url });
  stack.defer(() => probe.close());
  return {
    servers: [hub, leaf],
    hosts: [far],
    flags: ["--server", near.url, "--js-domain", far.name],
    ready: () => eventually(() => jsRequest(probe, `$JS.${far.name}.API.INFO`, undefined, { timeout: 2_000 })),
  };
}

async function startCluster(stack: AsyncDisposableStack, layout: MixedLayout): Promise<Started> {
  const node = (name: string) => ({ version: name === "n1" ? layout.newer : layout.older });
  const cluster = stack.use(await LocalCluster.start({ version: layout.older, encryptionKey: keyOf(layout), node }));
  const { url } = cluster.node(layout.connectedTo === "newer" ? "n1" : "n2");
  return { servers: cluster.servers, hosts: cluster.servers, flags: ["--server", url], ready: () => cluster.ready() };
}
