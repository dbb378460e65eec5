import type { NatsConnection } from "@nats-io/nats-core";
import { RelightError } from "../../errors.ts";
import { gather } from "../../jetstream/accounts/system-requests.ts";
import type { Context } from "../../system/context.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import { until } from "../../system/until.ts";
import { freePorts } from "../servers/free-ports.ts";
import { LocalCluster } from "../servers/local-cluster.ts";
import { LocalServer, type LocalServerOptions } from "../servers/local-server.ts";
import { type OperatorConfig, randomSecret } from "../servers/server-config.ts";
import type { DrillDomain, SiteLayout } from "./site-layout.ts";

export interface SiteServerOptions {
  readonly binary: string;
  readonly operator: OperatorConfig;
  /** The path of the credentials with which a leaf node connects an account to the hub. */
  readonly linkCreds: (account: string) => string;
  /** See `DrillKeys`. */
  readonly standIns: ReadonlyMap<string, string>;
}

const connectingMs = 60_000;

/** The servers of a drill. Their configuration takes no address from the real site. */
export class SiteServers implements AsyncDisposable {
  readonly #stack = new ResourceStack();
  /** The hub comes first. */
  readonly #groups: (LocalServer | LocalCluster)[] = [];

  /** Starts them with empty stores, and resolvers that have only the system account. Throws SERVER_START_FAILED. */
  static async start({ hub, leaves }: SiteLayout, options: SiteServerOptions): Promise<SiteServers> {
    await using starting = new ResourceStack();
    const site = starting.use(new SiteServers());
    const ports = await freePorts(leaves.length > 0 ? hub.servers : 0);
    await site.#start(hub, "hub", options, (index) =>
      leaves.length > 0 ? `leafnodes { listen: "127.0.0.1:${ports[index]}", authorization { timeout: 60 } }` : "",
    );
    const urls = ports.map((port) => `nats://127.0.0.1:${port}`);
    for (const [index, leaf] of leaves.entries()) {
      const accounts = leaf.accounts.map((id) => options.standIns.get(id) ?? id);
      const remotes = [options.operator.systemAccount, ...accounts].map((account) => {
        return { urls, account, credentials: options.linkCreds(account) };
      });
      await site.#start(leaf, `leaf${index + 1}`, options, () => `leafnodes { remotes: ${JSON.stringify(remotes)} }`);
    }
    starting.move();
    return site;
  }

  async #start(
    { domain, servers }: DrillDomain,
    name: string,
    { binary, operator }: SiteServerOptions,
    configOf: (index: number) => string,
  ): Promise<void> {
    const shared: LocalServerOptions = {
      binary,
      operator,
      secret: randomSecret(),
      name,
      domain: domain ?? undefined,
      // Large enough for every reservation and message.
      maxFileStore: Number.MAX_SAFE_INTEGER,
      maxMemoryStore: Number.MAX_SAFE_INTEGER,
      maxPayload: 64 * 1024 * 1024,
    };
    const node = (server: string): { config: string } => ({ config: configOf(Number(server.at(-1)) - 1) });
    const group = await (servers === 1
      ? LocalServer.start({ ...shared, config: configOf(0) })
      : LocalCluster.start({ ...shared, size: servers, prefix: `${name}-`, node }));
    this.#groups.push(this.#stack.use(group));
  }

  /** Of the hub. */
  get url(): string {
    return this.#groups[0]?.url ?? "";
  }

  get count(): number {
    return this.#groups.flatMap(serversOf).length;
  }

  /** Waits until every server answers the system account. Throws SERVER_START_FAILED, PERMISSION_DENIED. */
  async awaitLeaves(context: Context, system: NatsConnection): Promise<void> {
    if (this.#groups.length <= 1) return;
    const link = { system, signal: context.signal, timeoutMs: 5_000 };
    const areAll = (pongs: readonly unknown[]): boolean => pongs.length >= this.count;
    const ping = (): Promise<readonly unknown[]> =>
      gather(link, "$SYS.REQ.SERVER.PING", (pongs) => (areAll(pongs) ? 0 : 500));
    const pongs = await until(context, { withinMs: connectingMs, everyMs: 100 }, ping, areAll);
    if (areAll(pongs)) return;
    throw new RelightError("SERVER_START_FAILED", `only ${pongs.length} of ${this.count} test servers connected`);
  }

  /** Kills all servers, and starts them again with their stores. Throws SERVER_START_FAILED. */
  async crash(): Promise<void> {
    // Leaf nodes go down before the hub and come up after it, so they never log in at a port that the hub has left.
    for (const group of this.#groups.toReversed()) await Promise.all(serversOf(group).map((server) => server.kill()));
    for (const group of this.#groups) {
      await Promise.all(serversOf(group).map((server) => server.launch()));
      if (group instanceof LocalCluster) await group.ready();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}

const serversOf = (group: LocalServer | LocalCluster): readonly LocalServer[] =>
  group instanceof LocalCluster ? group.servers : [group];
