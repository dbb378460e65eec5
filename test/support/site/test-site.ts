import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { credsAuthenticator, type NatsConnection, nkeys } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import type { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { eventually } from "../eventually.ts";
import { answerMs, jsRequest } from "../js-request.ts";
import { type AccountChoices, externalOf, SiteAccount } from "./site-account.ts";
import { signJwt, writeSeed } from "./site-keys.ts";
import { awaitCluster, resolverDirectory, type ServerChoices, type SiteServers, startServers } from "./site-servers.ts";

export interface SiteChoices extends ServerChoices {
  /** Further claims of the operator's JWT, such as `account_server_url`. */
  readonly operator?: object;
  /** A name alone is an account with a signing key and without limits. */
  readonly accounts?: readonly (string | AccountChoices)[];
}

/** The hub's servers, or the server of the leaf domain. */
export type SitePart = "hub" | "leaf";

/** Real nats-servers in operator mode, with the files that a person keeps outside of the site. */
export class TestSite implements AsyncDisposable {
  /** A temporary directory, which `stop` removes. Tests may put their own files there. */
  readonly directory: string;
  readonly system = new SiteAccount({ name: "SYS", jetStream: false });
  readonly operatorJwt: string;
  readonly #operator = nkeys.createOperator();
  readonly #accounts = new Map<string, SiteAccount>();
  readonly #connections = new Map<string, Promise<NatsConnection>>();
  #choices: ServerChoices;
  #servers: SiteServers = { hub: [], leaf: undefined };

  private constructor(directory: string, { operator, ...choices }: Omit<SiteChoices, "accounts">) {
    this.directory = directory;
    this.#choices = choices;
    const claims = { type: "operator", system_account: this.system.key, ...operator };
    this.operatorJwt = signJwt(this.#operator.getPublicKey(), this.#operator, "test", claims);
    this.system.sign(this.#operator, (name) => name);
  }

  /** Resolves when every account can use JetStream. */
  static async start({ accounts = [], ...choices }: SiteChoices = {}): Promise<TestSite> {
    await using stack = new AsyncDisposableStack();
    const site = stack.use(new TestSite(await mkdtemp(join(tmpdir(), "relight-site-")), choices));
    await mkdir(site.signingKeys);
    await writeFile(site.systemCreds, site.system.creds, { mode: 0o600 });
    for (const account of accounts) await site.#issue(account);
    await site.launch();
    await site.push(...site.#accounts.keys());
    stack.move();
    return site;
  }

  /** The path for `--system-creds`. */
  get systemCreds(): string {
    return join(this.directory, "sys.creds");
  }

  /** The path for `--signing-keys`, in the layout of nsc. */
  get signingKeys(): string {
    return join(this.directory, "nkeys");
  }

  /** The URLs of the hub. They change with `wipe`. */
  get url(): string {
    return this.#servers.hub.map(({ url }) => url).join(",");
  }

  /** The flags of a command for the whole site. */
  get flags(): readonly string[] {
    return [
      "--server",
      this.url,
      "--all-accounts",
      "--system-creds",
      this.systemCreds,
      "--signing-keys",
      this.signingKeys,
    ];
  }

  /** All servers, the leaf last. Each can be killed and launched. */
  get servers(): readonly LocalServer[] {
    const { hub, leaf } = this.#servers;
    return leaf ? [...hub, leaf] : hub;
  }

  /** All accounts but the system account. */
  get accounts(): readonly SiteAccount[] {
    return [...this.#accounts.values()];
  }

  account(name: string): SiteAccount {
    const found = name === "SYS" ? this.system : this.#accounts.get(name);
    if (!found) throw new RangeError(`the site has no account ${name}`);
    return found;
  }

  /** The parts of the site in which an account has JetStream. */
  partsOf(name: string): readonly SitePart[] {
    const { jetStream, leaf } = this.account(name).choices;
    if (jetStream === false) return [];
    return leaf && this.#servers.leaf ? ["hub", "leaf"] : ["hub"];
  }

  /** Where a server keeps its JWTs. */
  resolverDirectory(server: string): string {
    return resolverDirectory(join(this.directory, "servers"), server);
  }

  /** The `external` of a mirror or source in the account `copy`. Across domains it is `{ api: "$JS.hub.API" }`. */
  external(origin: string, copy: string): { readonly api: string; readonly deliver: string } {
    return externalOf(origin, copy);
  }

  /** Writes the credentials of a user with all rights, and returns the path. */
  async credsFile(name: string): Promise<string> {
    const path = join(this.directory, `${this.account(name).key}.creds`);
    await writeFile(path, this.account(name).creds, { mode: 0o600 });
    return path;
  }

  /** A connection with all rights in an account, or in "SYS". It is shared, and the site closes it. */
  connect(name: string, part: SitePart = "hub"): Promise<NatsConnection> {
    const id = `${part} ${name}`;
    const known = this.#connections.get(id);
    if (known) return known;
    const servers = (part === "leaf" ? (this.#servers.leaf?.url ?? "") : this.url).split(",");
    if (servers[0] === "") throw new RangeError(`the site has no ${part} that runs`);
    const authenticator = credsAuthenticator(new TextEncoder().encode(this.account(name).creds));
    const opened = connect({
      servers,
      authenticator,
      timeout: answerMs,
      ignoreClusterUpdates: true,
      maxReconnectAttempts: -1,
    });
    this.#connections.set(id, opened);
    opened.catch(() => this.#connections.delete(id));
    return opened;
  }

  /** Adds an account to the running site. With the name of an existing one, that account gets new keys. */
  async addAccount(choices: string | AccountChoices): Promise<SiteAccount> {
    const account = await this.#issue(choices);
    await this.push(account.name);
    return account;
  }

  /** Issues an account's JWT again, with the same keys, and pushes it. JWTs count in seconds: see `issued`. */
  async updateAccount(name: string, changes: Partial<AccountChoices>): Promise<void> {
    this.reissue(name, changes);
    await this.push(name);
  }

  /** The same without the push. Returns the JWT. */
  reissue(name: string, changes: Partial<AccountChoices>): string {
    const account = this.account(name);
    account.choices = { ...account.choices, ...changes };
    account.sign(this.#operator, (origin) => this.account(origin).key);
    return account.jwt;
  }

  /** Deletes an account from the hub's resolvers, as `nsc push --prune` does. Its key stays in the directory. */
  async deleteAccount(name: string): Promise<void> {
    await this.#connections.get(`hub ${name}`)?.then((connection) => connection.close());
    this.#connections.delete(`hub ${name}`);
    const request = signJwt(this.#operator.getPublicKey(), this.#operator, "", { accounts: [this.account(name).key] });
    const reply = await (await this.connect("SYS")).request("$SYS.REQ.CLAIMS.DELETE", request, { timeout: answerMs });
    if (reply.json<{ error?: unknown }>().error) throw new Error(`${name} was not deleted: ${reply.string()}`);
  }

  /** Gives the servers the current JWTs of these accounts, as `nsc push` does, and waits until they work. */
  async push(...names: readonly string[]): Promise<void> {
    const parts: readonly SitePart[] = this.#servers.leaf ? ["hub", "leaf"] : ["hub"];
    for (const part of this.#choices.resolver === "memory" ? [] : parts) {
      const system = await this.connect("SYS", part);
      for (const name of names) {
        const reply = await system.request("$SYS.REQ.CLAIMS.UPDATE", this.account(name).jwt, { timeout: answerMs });
        if (reply.json<{ error?: unknown }>().error)
          throw new Error(`the JWT of ${name} was refused: ${reply.string()}`);
      }
    }
    for (const name of names) {
      if ((this.account(name).choices.expires?.getTime() ?? Number.POSITIVE_INFINITY) < Date.now()) continue;
      for (const part of this.partsOf(name)) {
        // The hub reaches the leaf's domain only when the account's leaf connection is up.
        const subject = part === "leaf" ? "$JS.leaf.API.INFO" : "INFO";
        await eventually(async () => jsRequest(await this.connect(name), subject, undefined, { timeout: 2_000 }));
      }
    }
  }

  /**
   * Kills all servers, and deletes their stores and resolvers. Then it starts empty servers on new ports, which know
   * only the operator and the system account. `changes` makes the new site differ from the old one.
   */
  async wipe(changes: ServerChoices = {}): Promise<void> {
    await this.halt();
    await rm(join(this.directory, "servers"), { recursive: true, force: true, maxRetries: 5 });
    await this.launch(changes);
  }

  /** Wipes only the hub, whose servers come back on their old ports. The leaf keeps running. */
  async wipeHub(attempts = 4): Promise<void> {
    const { hub } = this.#servers;
    await this.#disconnect();
    await Promise.all(hub.map((server) => server.kill()));
    for (const { name } of hub) await rm(join(this.directory, "servers", name), { recursive: true, force: true });
    await Promise.all(hub.map((server) => server.launch()));
    try {
      if (hub.length > 1) await awaitCluster(hub, attempts > 1 ? 45_000 : undefined);
    } catch (error) {
      // On 2.10, a node can stay outside of a new meta group for good.
      if (attempts === 1) throw error;
      return await this.wipeHub(attempts - 1);
    }
    await this.#awaitLeaf();
  }

  /** Kills all servers. Stores and resolvers stay. */
  async halt(): Promise<void> {
    await this.#disconnect();
    await Promise.all(this.servers.map((server) => server.kill().then(() => server.stop())));
    this.#servers = { hub: [], leaf: undefined };
  }

  /** Starts the servers after `halt`, on new ports. */
  async launch(changes: ServerChoices = {}): Promise<void> {
    this.#choices = { ...this.#choices, ...changes };
    const preloaded = [this.system, ...(this.#choices.resolver === "memory" ? this.accounts : [])];
    const remotes = new Map<string, string>();
    for (const { name, key } of [this.system, ...this.accounts.filter(({ choices }) => choices.leaf)]) {
      remotes.set(key, await this.credsFile(name));
    }
    const preload = new Map(preloaded.map(({ key, jwt }) => [key, jwt]));
    const trust = { operatorJwt: this.operatorJwt, systemAccount: this.system.key, preload, remotes };
    this.#servers = await startServers(join(this.directory, "servers"), this.#choices, trust);
    await this.#awaitLeaf();
  }

  async #disconnect(): Promise<void> {
    const connections = await Promise.allSettled(this.#connections.values());
    this.#connections.clear();
    await Promise.all(connections.map((result) => (result.status === "fulfilled" ? result.value.close() : undefined)));
  }

  async #awaitLeaf(): Promise<void> {
    if (this.#servers.leaf === undefined) return;
    const system = await this.connect("SYS");
    await eventually(() => system.request("$SYS.REQ.SERVER.PING", '{"server_name":"leaf"}', { timeout: 500 }));
  }

  async stop(): Promise<void> {
    await this.halt();
    await rm(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #issue(given: string | AccountChoices): Promise<SiteAccount> {
    const account = new SiteAccount(typeof given === "string" ? { name: given } : given);
    account.sign(this.#operator, (origin) => this.account(origin).key);
    this.#accounts.set(account.name, account);
    for (const part of ["hub", "leaf"]) {
      await this.#connections.get(`${part} ${account.name}`)?.then((connection) => connection.close());
      this.#connections.delete(`${part} ${account.name}`);
    }
    const { key = "signing" } = account.choices;
    if (key !== "none") await writeSeed(this.signingKeys, key === "identity" ? account.identity : account.signingKey);
    return account;
  }
}
