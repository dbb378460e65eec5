import { cp, mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { credsAuthenticator, type NatsConnection } from "@nats-io/nats-core";
import { connect, type NodeConnectionOptions } from "@nats-io/transport-node";
import { freePorts } from "../../../src/drill/servers/free-ports.ts";
import { eventually } from "../eventually.ts";
import { answerMs, jsRequest } from "../js-request.ts";
import { FileServers } from "./file-servers.ts";
import { Nsc } from "./nsc.ts";

/** With ca.pem, server.pem and server-key.pem. */
export const certificates = fileURLToPath(new URL("../../../testdata/tls", import.meta.url));

const hubs = ["n1", "n2", "n3"];

/** A leaf node with a JetStream domain of its name. */
export interface LeafChoices {
  readonly name: string;
  readonly account: string;
  /** It has the operator, a resolver, and a connection for the system account. */
  readonly sharesSystem: boolean;
}

/** A cluster of three with the domain "hub", made as people do it: with `nsc` and with files. Routes and leaves use TLS. */
export class NscSite implements AsyncDisposable {
  /** A temporary directory, which is also the home of `nsc`. */
  readonly directory: string;
  readonly nsc: Nsc;
  readonly servers: FileServers;
  /** The ports of the hub's servers: for clients, routes and leaf nodes. */
  readonly #ports: Readonly<Record<"client" | "route" | "leaf", readonly number[]>>;
  readonly #connections: NatsConnection[] = [];

  private constructor(directory: string, nsc: Nsc, version: string, ports: readonly number[]) {
    this.directory = directory;
    this.nsc = nsc;
    this.servers = new FileServers(join(directory, "old"), { version });
    this.#ports = { client: ports.slice(0, 3), route: ports.slice(3, 6), leaf: ports.slice(6) };
  }

  /** Makes the operator and the system account. No server runs yet. */
  static async create(version: string): Promise<NscSite> {
    const directory = await mkdtemp(join(tmpdir(), "relight-nsc-"));
    const site = new NscSite(directory, await Nsc.find(directory), version, await freePorts(9));
    await site.nsc.run("add operator acme --sys --generate-signing-key --alg ed25519");
    await mkdir(join(directory, "old"));
    await writeFile(site.credsFile("sys"), await site.nsc.run("generate creds -a SYS -n sys"));
    return site;
  }

  get url(): string {
    return `nats://127.0.0.1:${this.#ports.client[0]}`;
  }

  credsFile(user: string): string {
    return join(this.directory, `${user}.creds`);
  }

  /** The account gets JetStream, a signing key, and a user of its own name. `flags` are for `nsc edit account`. */
  async addAccount(name: string, flags = "--js-disk-storage -1"): Promise<void> {
    await this.nsc.run(`add account ${name}`);
    await this.nsc.run(`edit account ${name} --sk generate ${flags}`);
    await this.addUser(name, name);
  }

  async addUser(account: string, user: string): Promise<void> {
    await writeFile(this.credsFile(user), await this.nsc.addUser(account, user));
  }

  /** Starts the hub, and pushes all accounts. */
  async startHub(): Promise<void> {
    const { client, route, leaf } = this.#ports;
    for (const [at, name] of hubs.entries()) {
      await this.#start(name, "hub", true, [
        `listen: "127.0.0.1:${client[at]}", max_payload: 4MB, server_tags: ["zone:${at}"]`,
        `cluster { name: hub, listen: "127.0.0.1:${route[at]}", routes: ${urlsOf(route)}, ${tls} }`,
        `leafnodes { listen: "127.0.0.1:${leaf[at]}", ${tls} }`,
      ]);
    }
    await this.awaitServers(hubs.length);
    await this.push("--all");
  }

  async startLeaf({ name, account, sharesSystem }: LeafChoices): Promise<void> {
    const remote = (user: string, local?: string): string =>
      `{ urls: ${urlsOf(this.#ports.leaf)}, credentials: "${this.credsFile(user)}", tls { ca_file: "${certificates}/ca.pem" } ${local ? `, account: ${local}` : ""} }`;
    const remotes = sharesSystem
      ? [remote(account, await this.nsc.keyOf(account)), remote("sys", await this.nsc.keyOf("SYS"))]
      : [remote(account)];
    const [port] = await freePorts(1);
    await this.#start(name, name, sharesSystem, [`listen: "127.0.0.1:${port}"`, `leafnodes { remotes: [${remotes}] }`]);
    if (sharesSystem) await this.awaitServers(hubs.length + 1);
    if (sharesSystem) await this.push(`--account ${account}`);
    const nc = await this.connect(account);
    await eventually(() => jsRequest(nc, `$JS.${name}.API.INFO`, undefined, { timeout: 2_000 }));
  }

  async #start(name: string, domain: string, hasOperator: boolean, lines: readonly string[]): Promise<void> {
    const own = join(this.directory, "disks", name);
    const generated = hasOperator ? await this.nsc.run("generate config --nats-resolver") : "";
    const trust = generated.replace("./jwt", join(own, "jwt")).replace("allow_delete: false", "allow_delete: true");
    const jetStream = `jetstream { domain: ${domain}, store_dir: "${own}" }`;
    const text = [`server_name: ${name}`, "authorization { timeout: 60 }", jetStream, ...lines, trust].join("\n");
    await writeFile(join(this.directory, "old", `${name}.conf`), text);
    await this.servers.start(`${name}.conf`);
  }

  async push(flags: string): Promise<void> {
    await this.nsc.run(`push ${flags} --account-jwt-server-url ${this.url}`);
  }

  /** Waits until so many servers answer the system account, and the hub has a leader that knows all three. */
  async awaitServers(count: number): Promise<void> {
    const system = await this.connect("sys");
    type Meta = { readonly replicas?: readonly { readonly current: boolean }[] };
    await eventually(async () => {
      const asked = await system.requestMany("$SYS.REQ.SERVER.PING.JSZ", "", { strategy: "timer", maxWait: 500 });
      const answers = await Array.fromAsync(asked, (one) => one.json<{ data: { meta_cluster?: Meta } }>());
      const isLed = answers.some(
        ({ data }) => data.meta_cluster?.replicas?.filter(({ current }) => current).length === 2,
      );
      if (answers.length < count || !isLed)
        throw new Error(`${answers.length} servers answer, or the hub has no leader`);
    });
  }

  /** A new connection, which the site closes. */
  async connect(user: string, options: NodeConnectionOptions = {}): Promise<NatsConnection> {
    const authenticator = [credsAuthenticator(await readFile(this.credsFile(user)))];
    const nc = await connect({ servers: this.url, authenticator, timeout: answerMs, reconnect: false, ...options });
    this.#connections.push(nc);
    return nc;
  }

  /** Kills the servers, and deletes their disks and their files. */
  async destroy(): Promise<void> {
    await Promise.all(this.#connections.splice(0).map((nc) => nc.close()));
    await this.servers.kill();
    for (const name of ["old", "disks"]) await rm(join(this.directory, name), { recursive: true, force: true });
  }

  /** Puts the certificates where a written configuration expects them. */
  copyCertificates(directory: string): Promise<void> {
    return cp(certificates, join(directory, "tls"), { recursive: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.destroy();
    await rm(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

const urlsOf = (ports: readonly number[]): string => JSON.stringify(ports.map((port) => `nats://127.0.0.1:${port}`));
const tls = `tls { cert_file: "${certificates}/server.pem", key_file: "${certificates}/server-key.pem", ca_file: "${certificates}/ca.pem" }`;
