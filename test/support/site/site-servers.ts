import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { findClusterProblem, StuckNodes } from "../../../src/drill/servers/cluster-readiness.ts";
import { freePorts } from "../../../src/drill/servers/free-ports.ts";
import { LocalServer, type LocalServerOptions } from "../../../src/drill/servers/local-server.ts";

/** The servers of a test site. */
export interface ServerChoices {
  /** Default: the newest. */
  readonly version?: string | undefined;
  /** The servers of the hub: n1, n2, n3. Default: 1. */
  readonly size?: 1 | 3 | 4;
  /** Adds the server "leaf" with the JetStream domain "leaf" and a resolver of its own. The hub's domain is then "hub". */
  readonly leaf?: boolean;
  /** Default: "full". A memory resolver starts with all accounts that the site has then. With "cache", only n1 is full. */
  readonly resolver?: "full" | "memory" | "cache";
  /** Further options of a server, by its name. */
  readonly server?: (
    name: string,
  ) => Pick<LocalServerOptions, "name" | "args" | "tags" | "maxFileStore" | "maxMemoryStore" | "maxPayload">;
}

/** What the servers' configuration files say about accounts. */
export interface Trust {
  readonly operatorJwt: string;
  readonly systemAccount: string;
  /** JWTs by their account's key. */
  readonly preload: ReadonlyMap<string, string>;
  /** The credentials files of the leaf's connections, by their account's key. */
  readonly remotes: ReadonlyMap<string, string>;
}

export interface SiteServers {
  readonly hub: readonly LocalServer[];
  readonly leaf: LocalServer | undefined;
}

/** Where a server of the site keeps its JWTs, each as `<key>.jwt`. */
export const resolverDirectory = (directory: string, server: string): string => join(directory, server, "jwt");

/** Starts the servers on free ports. Stores and resolvers are below `directory`, and may exist. */
export async function startServers(directory: string, choices: ServerChoices, trust: Trust): Promise<SiteServers> {
  // A new cluster of 2.10 sometimes leaves a node out for good: see `LocalCluster`.
  for (let left = choices.size === 3 && !existsSync(directory) ? 4 : 0; ; left--) {
    try {
      return await startOnce(directory, choices, trust, left > 0 ? foundingMs : undefined);
    } catch (error) {
      if (left === 0) throw error;
      await rm(directory, { recursive: true, force: true, maxRetries: 5 });
    }
  }
}

const foundingMs = 20_000;

async function startOnce(
  directory: string,
  choices: ServerChoices,
  trust: Trust,
  readyMs?: number,
): Promise<SiteServers> {
  const { version, size = 1, leaf = false, resolver = "full" } = choices;
  const ports = await freePorts(2 * size);
  const routes = ports.slice(0, size);
  const leafPorts = ports.slice(size);
  const start = (name: string, own: LocalServerOptions, more: string): Promise<LocalServer> => {
    const place = `dir: ${JSON.stringify(resolverDirectory(directory, name))}, timeout: "1.9s"`;
    const isCache = resolver === "cache" && name !== "n1";
    const stored = isCache ? `{ type: cache, ${place} }` : `{ type: full, ${place}, allow_delete: true }`;
    const config = [
      `operator: ${trust.operatorJwt}`,
      `system_account: ${trust.systemAccount}`,
      `resolver: ${resolver === "memory" ? "MEMORY" : stored}`,
      `resolver_preload: ${JSON.stringify(Object.fromEntries(trust.preload))}`,
      // By default a client has 2 s to say who it is, which is too short on a busy machine.
      "authorization { timeout: 60 }",
      more,
    ].join("\n");
    const storeDirectory = join(directory, name, "store");
    return LocalServer.start({
      version,
      name,
      monitor: true,
      storeDirectory,
      config,
      ...own,
      ...choices.server?.(name),
    });
  };
  const starts = routes.map((port, index) =>
    start(
      `n${index + 1}`,
      { domain: leaf ? "hub" : undefined, cluster: size > 1 ? { name: "hub", port, routes } : undefined },
      leaf ? `leafnodes { listen: "127.0.0.1:${leafPorts[index]}" }` : "",
    ),
  );
  if (leaf) {
    const urls = leafPorts.map((port) => `nats://127.0.0.1:${port}`);
    const remotes = [...trust.remotes].map(([account, credentials]) => ({ urls, account, credentials }));
    const config = `leafnodes { reconnect: 1, remotes: ${JSON.stringify(remotes)} }`;
    starts.push(Promise.allSettled(starts).then(() => start("leaf", { domain: "leaf" }, config)));
  }
  const settled = await Promise.allSettled(starts);
  const started = settled.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  try {
    for (const result of settled) if (result.status === "rejected") throw result.reason;
    if (size > 1) await awaitCluster(started.slice(0, size), readyMs);
  } catch (error) {
    await Promise.all(started.map((server) => server.stop()));
    throw error;
  }
  return { hub: started.slice(0, size), leaf: started[size] };
}

export async function awaitCluster(servers: readonly LocalServer[], readyMs = 180_000): Promise<void> {
  const stuckNodes = new StuckNodes();
  for (const until = Date.now() + readyMs; ; await sleep(100)) {
    const problem = await findClusterProblem(servers, 0);
    if (problem === undefined) return;
    await stuckNodes.help(servers, problem);
    if (Date.now() > until) throw new Error(`the site's cluster did not become ready: ${problem}`);
  }
}
