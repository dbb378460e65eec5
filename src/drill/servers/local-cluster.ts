import { mkdir, rm } from "node:fs/promises";
import { RelightError } from "../../errors.ts";
import { systemClock } from "../../system/clock.ts";
import { until } from "../../system/until.ts";
import { findClusterProblem, StuckNodes } from "./cluster-readiness.ts";
import { findServer } from "./find-server.ts";
import { freePorts } from "./free-ports.ts";
import { LocalServer, type LocalServerOptions } from "./local-server.ts";
import { type Certificate, loopbackCertificate } from "./loopback-certificate.ts";

/** The options that can differ between nodes. */
export interface NodeOptions
  extends Pick<
    LocalServerOptions,
    "version" | "tags" | "args" | "jetstream" | "config" | "storeDirectory" | "maxFileStore"
  > {}

export interface LocalClusterOptions
  extends Omit<LocalServerOptions, "name" | "port" | "cluster" | "monitor" | "storeDirectory" | "systemAccount"> {
  /** The number of nodes. Default: 3. */
  readonly size?: 1 | 2 | 3 | 4 | 5 | undefined;
  /** The cluster's name. Default: "relight". */
  readonly name?: string | undefined;
  /** What the names of the first nodes begin with. Default: "n". */
  readonly prefix?: string | undefined;
  /** Options of single nodes by their name, including nodes that are added later. */
  readonly node?: ((name: string) => NodeOptions) | undefined;
  /** Default: nodes connect directly to each other. */
  readonly wiring?: RouteWiring | undefined;
  /** Cancels the download or build of the server. */
  readonly signal?: AbortSignal | undefined;
}

/** Connects nodes through something else, such as proxies that can be cut. */
export interface RouteWiring {
  /** Returns the ports through which `from` reaches the others, given their own ports. Called before `from` starts. */
  connect(from: string, others: ReadonlyMap<string, number>): Promise<readonly number[]>;
}

/** How often a new cluster is started when the first start fails by chance. */
const attempts = 5;
/**
 * On 2.10 a node can stay outside of the meta group for good. A founding leader that has not yet heard of the JetStream
 * of another node makes the group smaller: in about 1 of 16 starts on a busy machine, and never in 530 starts of 2.15.
 * Rarely a node hears the leader and never becomes current. Source: nats-server `server/jetstream_cluster.go`
 * (`checkClusterSize`).
 */
const nodeOutside =
  /the meta group has \d+ members|has not established contact with a meta leader|is not current with the meta leader/;
/** It usually takes less than a second. */
const foundingMs = 20_000;

/**
 * A cluster of nats-servers n1, n2, ... on loopback, with JetStream and the system account SYS (user sys, password
 * sys).
 *
 * With `operator` it has that operator's accounts instead. Without `accounts` and `secret`, clients without credentials
 * use the account APP. Nodes keep their ports while they are down. You can kill, launch and restart each of `servers`,
 * then wait with `ready` until the cluster has recovered.
 */
export class LocalCluster implements AsyncDisposable {
  readonly name: string;
  readonly #options: LocalClusterOptions;
  readonly #binary: string;
  readonly #certificate: Certificate | undefined;
  readonly #servers: LocalServer[] = [];
  readonly #stuckNodes = new StuckNodes();
  /** The route ports of all nodes, including those that were discarded. */
  readonly #routePorts = new Map<string, number>();

  private constructor(name: string, binary: string, options: LocalClusterOptions, certificate?: Certificate) {
    this.name = name;
    this.#binary = binary;
    this.#options = options;
    this.#certificate = certificate;
  }

  /** Throws SERVER_NOT_FOUND, and SERVER_START_FAILED with the reason or the log of the node that failed. */
  static async start(options: LocalClusterOptions = {}): Promise<LocalCluster> {
    const { size = 3, name = "relight", binary, version, onStep, signal } = options;
    const path = binary ?? (await findServer({ version, onStep, signal })).path;
    const certificate = options.secret ? await loopbackCertificate() : undefined;
    for (let attempt = 1; ; attempt++) {
      const cluster = new LocalCluster(name, path, options, certificate);
      try {
        await cluster.#startNodes(size);
        await cluster.#waitUntilReady(undefined, { canRestart: attempt < attempts });
        return cluster;
      } catch (error) {
        await cluster.stop();
        const { message } = error as Error;
        const byChance = /address already in use/.test(message) || nodeOutside.test(message);
        if (!byChance || attempt === attempts) throw error;
      }
    }
  }

  async #startNodes(size: number): Promise<void> {
    // The number of routes is the first size of the meta group, so all ports must be known before a node starts.
    const ports = await freePorts(size);
    for (const [index, port] of ports.entries())
      this.#routePorts.set(`${this.#options.prefix ?? "n"}${index + 1}`, port);
    const settled = await Promise.allSettled([...this.#routePorts.keys()].map((name) => this.#startNode(name)));
    this.#servers.push(...settled.flatMap((result) => (result.status === "fulfilled" ? [result.value] : [])));
    const failure = settled.find((result) => result.status === "rejected");
    if (failure) throw failure.reason;
  }

  async #startNode(name: string): Promise<LocalServer> {
    const { size: _size, name: _name, node, wiring, onStep: _onStep, signal, ...shared } = this.#options;
    const port = this.#routePorts.get(name) ?? 0;
    const { version, ...own } = node?.(name) ?? {};
    const routes = wiring
      ? [port, ...(await wiring.connect(name, this.#others(name)))]
      : [...this.#routePorts.values()];
    return await LocalServer.start({
      ...shared,
      ...own,
      binary: version === undefined ? this.#binary : (await findServer({ version, signal })).path,
      name,
      cluster: { name: this.name, port, routes, unadvertised: wiring !== undefined, certificate: this.#certificate },
      monitor: true,
      systemAccount: true,
    });
  }

  #others(name: string): ReadonlyMap<string, number> {
    return new Map([...this.#routePorts].filter(([other]) => other !== name));
  }

  get version(): string {
    return this.#servers[0]?.version ?? "";
  }

  /** All nodes, running or not. */
  get servers(): readonly LocalServer[] {
    return this.#servers;
  }

  /** Adds a node with a new name. Resolves when it runs; it becomes a member later, see `ready`. */
  async add(name = `n${this.#routePorts.size + 1}`): Promise<LocalServer> {
    if (this.#routePorts.has(name)) throw new RangeError(`server name ${name} has already been used in this cluster`);
    const [port = 0] = await freePorts(1);
    this.#routePorts.set(name, port);
    const server = await this.#startNode(name);
    this.#servers.push(server);
    return server;
  }

  /** Stops a node for good and removes its store. `ready` no longer waits for it. */
  async discard(name: string): Promise<void> {
    const server = this.node(name);
    await server.stop();
    this.#servers.splice(this.#servers.indexOf(server), 1);
  }

  /** The URLs of all nodes for a client: "nats://127.0.0.1:20001,nats://127.0.0.1:20002". */
  get url(): string {
    return this.urls.join(",");
  }

  get urls(): readonly string[] {
    return this.servers.map(({ url }) => url);
  }

  /** The node with this name ("n2"). Throws RangeError when there is none. */
  node(name: string): LocalServer {
    const found = this.servers.find((server) => server.name === name);
    if (!found) throw new RangeError(`server ${name} not found in the cluster`);
    return found;
  }

  /**
   * Waits until every node is healthy and a current member of the meta group, except those in `without`, which are
   * down. Throws SERVER_START_FAILED with the reason when the time is over.
   */
  async ready(timeoutMs?: number, without: readonly string[] = []): Promise<void> {
    await this.#waitUntilReady(timeoutMs, { without });
  }

  /** With `canRestart` it gives up early when a node stays outside of the meta group. */
  async #waitUntilReady(
    timeoutMs = 180_000,
    { canRestart = false, without = [] }: { readonly canRestart?: boolean; readonly without?: readonly string[] },
  ): Promise<void> {
    const nodes = this.servers.filter(({ name }) => !without.includes(name));
    let lastComplete = systemClock.monotonic();
    const isOver = (problem: string | undefined): boolean => {
      if (problem === undefined) return true;
      if (!nodeOutside.test(problem)) lastComplete = systemClock.monotonic();
      return canRestart && systemClock.monotonic() - lastComplete > foundingMs;
    };
    const ask = async (): Promise<string | undefined> => {
      const found = await findClusterProblem(nodes, without.length);
      await this.#stuckNodes.help(nodes, found);
      return found;
    };
    const problem = await until({}, { withinMs: timeoutMs, everyMs: 100 }, ask, isOver);
    if (problem === undefined) return;
    throw new RelightError("SERVER_START_FAILED", `test cluster ${this.name} did not become ready: ${problem}`, {
      context: { logs: this.servers.map(({ logPath }) => logPath) },
    });
  }

  /** Kills a node and empties its store, as if its disk were lost. `launch` starts it again with its old name. */
  async wipe(name: string): Promise<void> {
    const server = this.node(name);
    await server.kill();
    await rm(server.storeDirectory, { recursive: true, force: true });
    await mkdir(server.storeDirectory, { mode: 0o700 });
  }

  async stop(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.stop()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}
