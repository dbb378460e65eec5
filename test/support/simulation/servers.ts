import { cp, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "@nats-io/transport-node";
import { freePorts } from "../../../src/drill/servers/free-ports.ts";
import { LocalCluster } from "../../../src/drill/servers/local-cluster.ts";
import { LocalServer, type LocalServerOptions } from "../../../src/drill/servers/local-server.ts";
import { eventually } from "../eventually.ts";
import { jsRequest } from "../js-request.ts";
import { type Place, type Setup, serverVersions } from "./history.ts";
import { MetaGroup } from "./meta-group.ts";

/** A user's password is its name. */
export const userOf = (place: Place): string => (place === "SHOP" ? "shop" : "app");

/** The servers of one history. They keep their names, ports and store directories through every event. */
export class Servers implements AsyncDisposable {
  /** The name under which the server knows the account of APP and LEAF. */
  accountName = "APP";
  readonly #setup: Setup;
  readonly #directory: string;
  #nodes: LocalServer[] = [];
  #cluster: LocalCluster | undefined;
  #leafPort = 0;
  #isMaxPayloadLowered = false;
  #lastRestarted: readonly LocalServer[] = [];
  /** The servers that a step has stopped, and has not started again yet. */
  #stopped: readonly LocalServer[] = [];

  private constructor(setup: Setup, directory: string) {
    this.#setup = setup;
    this.#directory = directory;
  }

  static async start(setup: Setup, directory: string): Promise<Servers> {
    await using opened = new AsyncDisposableStack();
    const servers = opened.use(new Servers(setup, directory));
    await servers.#startNodes();
    opened.move();
    return servers;
  }

  async #startNodes(): Promise<void> {
    const { topology, versions } = this.#setup;
    if (topology === "cluster") {
      const node = (name: string) => ({ version: versions[Number(name.slice(1)) - 1] });
      this.#cluster = await LocalCluster.start({ ...this.#commonOptions(), version: versions[0], node });
      this.#nodes = [...this.#cluster.servers];
      return;
    }
    const [leafPort = 0, ...ports] = await freePorts(1 + versions.length);
    this.#leafPort = leafPort;
    for (const [index, version] of versions.entries())
      this.#nodes.push(await this.#startNode(index, version, ports[index]));
    await this.#ready();
  }

  #commonOptions(): LocalServerOptions {
    const { isEncrypted, hasSmallPayloads } = this.#setup;
    const account = (name: string, user: string) => ({ name, users: [{ user, password: user }] });
    return {
      accounts: [account(this.accountName, "app"), account("SHOP", "shop")],
      systemAccount: true,
      encryptionKey: isEncrypted ? "encryption-key" : undefined,
      maxPayload: hasSmallPayloads || this.#isMaxPayloadLowered ? 16_384 : undefined,
    };
  }

  #startNode(index: number, version: string, port: number | undefined): Promise<LocalServer> {
    const hub = { name: "hub", domain: "hub", config: `leafnodes { listen: "127.0.0.1:${this.#leafPort}" }` };
    const remote = `{ url: "nats://app:app@127.0.0.1:${this.#leafPort}", account: APP }`;
    const leaf = { name: "leaf", domain: "leaf", config: `leafnodes { reconnect: 1, remotes: [${remote}] }` };
    const role = this.#setup.topology === "leaf" ? [hub, leaf][index] : { name: "n1" };
    const storeDirectory = join(this.#directory, `store-${index}`);
    return LocalServer.start({ ...this.#commonOptions(), ...role, version, port, storeDirectory });
  }

  /** Relight reaches every place through these. */
  get entryUrls(): string[] {
    const { entry } = this.#setup;
    return entry === undefined ? this.urlsOf("APP") : [this.#node(entry).url];
  }

  /** The application connects directly to the servers that hold its streams. */
  urlsOf(place: Place): string[] {
    const hosts = this.#setup.topology === "leaf" ? [this.#node(place === "LEAF" ? 1 : 0)] : this.#nodes;
    return hosts.map(({ url }) => url);
  }

  /** Whether the latest restart included the standalone server that holds the streams of this place. */
  hasRestartedOnlyHost(place: Place): boolean {
    return !this.#cluster && this.#lastRestarted.includes(this.#node(place === "LEAF" ? 1 : 0));
  }

  #node(pick: number): LocalServer {
    return this.#nodes[pick % this.#nodes.length] as LocalServer;
  }

  /** Stops the selected servers, or all, runs `meanwhile`, and waits until they work again. */
  async whileDown(
    pick: number | "all",
    meanwhile: (stopped: readonly LocalServer[]) => Promise<unknown>,
  ): Promise<void> {
    const stopped = pick === "all" ? this.#nodes : [this.#node(pick)];
    this.#stopped = stopped;
    await Promise.all(stopped.map((node) => node.terminate("SIGTERM")));
    await meanwhile(stopped);
    await Promise.all(stopped.map((node) => node.launch()));
    this.#stopped = [];
    this.#lastRestarted = stopped;
    await this.#ready().catch(async (error: unknown) => {
      // A 2.10 server sometimes stays outside a Raft group after its start, also where Relight has never written.
      const isStuck = /group node unhealthy|the meta group has/.test(`${error}`);
      if (!isStuck || !this.#nodes.some(({ version }) => version.startsWith("2.10."))) throw error;
      await Promise.all(stopped.map((node) => node.restart()));
      await this.#ready();
    });
  }

  async loseDisks(pick: number | "all"): Promise<void> {
    await this.whileDown(pick, async (stopped) => {
      for (const node of this.#nodes) await rm(this.#asidePath(node, "lost"), { recursive: true, force: true });
      for (const node of stopped) await rename(node.storeDirectory, this.#asidePath(node, "lost"));
    });
  }

  async copyDisks(): Promise<void> {
    await this.whileDown("all", async (stopped) => {
      for (const node of stopped) {
        await rm(this.#asidePath(node, "copy"), { recursive: true, force: true });
        await cp(node.storeDirectory, this.#asidePath(node, "copy"), { recursive: true });
      }
    });
  }

  /** Each server that has such a disk starts with it. */
  async returnDisks(kind: "lost" | "copy"): Promise<void> {
    await this.whileDown("all", async (stopped) => {
      for (const node of stopped) {
        const incoming = this.#asidePath(node, "incoming");
        const exists = await rename(this.#asidePath(node, kind), incoming).then(
          () => true,
          () => false,
        );
        if (!exists) continue;
        await rm(node.storeDirectory, { recursive: true });
        await rename(incoming, node.storeDirectory);
      }
    });
  }

  #asidePath(node: LocalServer, kind: string): string {
    return `${node.storeDirectory}-${kind}`;
  }

  /** Restarts a server with the next minor version, or the newest one with its own. */
  async upgrade(pick: number): Promise<void> {
    const current = serverVersions.findIndex((minor) => this.#node(pick).version.startsWith(`${minor}.`));
    await this.#replace(pick, serverVersions[current + 1] ?? (serverVersions[current] as string));
  }

  async lowerMaxPayload(): Promise<void> {
    this.#isMaxPayloadLowered = true;
    await this.#replace(0, this.#node(0).version);
  }

  async renameAccount(): Promise<void> {
    this.accountName = "RENAMED";
    await this.#replace(0, this.#node(0).version);
  }

  async #replace(pick: number, version: string): Promise<void> {
    const index = pick % this.#nodes.length;
    const { port } = this.#node(index);
    this.#stopped = [this.#node(index)];
    await this.#node(index).stop();
    this.#nodes[index] = await this.#startNode(index, version, port);
    this.#lastRestarted = [this.#node(index)];
    await this.#ready();
  }

  async #ready(): Promise<void> {
    await this.#cluster?.ready(60_000);
    if (this.#setup.topology !== "leaf") return;
    const nc = await connect({ servers: this.entryUrls, user: "app", pass: "app" });
    await eventually(() => jsRequest(nc, "$JS.leaf.API.INFO", undefined, { timeout: 2_000 })).finally(() => nc.close());
  }

  async connectToMetaGroup(): Promise<MetaGroup> {
    const nc = await connect({ servers: this.urlsOf("APP"), user: "sys", pass: "sys" });
    return new MetaGroup(this.#cluster as LocalCluster, nc);
  }

  /** Describes each server that has panicked, or has ended although no step stopped it. */
  async findDeaths(): Promise<string[]> {
    const deaths: string[] = [];
    for (const node of this.#nodes) {
      // An upgrade removes the log of the old server.
      const log = await readFile(node.logPath, "utf8").catch(() => "");
      const panic = /^(?:panic|fatal error): .*/m.exec(log)?.[0];
      if (panic || (!node.running && !this.#stopped.includes(node)))
        deaths.push(`${node.name} (${node.version}) died: ${panic ?? log.trimEnd().split("\n").at(-1)}`);
    }
    return deaths;
  }

  /** Whether a server has closed a leaf link because a message was too large. */
  async hasClosedLink(): Promise<boolean> {
    if (this.#setup.topology !== "leaf") return false;
    const logs = await Promise.all(this.#nodes.map(({ logPath }) => readFile(logPath, "utf8")));
    return logs.some((log) => log.includes("Leafnode connection closed: Maximum"));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.kill().then(() => node.stop())));
    for (const node of this.#nodes) await rm(this.#asidePath(node, "lost"), { recursive: true, force: true });
  }
}
