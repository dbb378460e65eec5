import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { cp, mkdir, mkdtemp, readdir, readFile, realpath, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { credsAuthenticator, type NatsConnection, nkeys } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { freePorts } from "../../../src/drill/servers/free-ports.ts";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { storeBytes } from "../bystanders/bystanders.ts";
import { eventually } from "../eventually.ts";
import { answerMs, jsRequest } from "../js-request.ts";
import { SiteAccount } from "../site/site-account.ts";
import { signJwt, writeSeed } from "../site/site-keys.ts";
import { awaitCluster } from "../site/site-servers.ts";

export interface Setting {
  readonly version: string;
  readonly size: 1 | 3;
}

/** The account of servers without an operator. */
export const onlyAccount = "APP";

/**
 * Servers, and one directory with all that they and the commands store. While the servers are down, a copy of the
 * directory is a copy of the whole situation. That is much cheaper than to set the situation up again.
 */
export class Stage implements AsyncDisposable {
  readonly directory: string;
  readonly setting: Setting;
  readonly #connections = new Map<string, Promise<NatsConnection>>();
  #servers: readonly LocalServer[] = [];

  private constructor(directory: string, setting: Setting) {
    this.directory = directory;
    this.setting = setting;
  }

  /** An empty directory. Fill it, or call `found`. */
  static async create(setting: Setting): Promise<Stage> {
    return new Stage(await realpath(await mkdtemp(join(tmpdir(), "relight-stage-"))), setting);
  }

  /** Call it while the servers are down. */
  async copy(): Promise<Stage> {
    const copy = await Stage.create(this.setting);
    await cp(this.directory, copy.directory, { recursive: true, preserveTimestamps: true });
    return copy;
  }

  path(...parts: readonly string[]): string {
    return join(this.directory, ...parts);
  }

  /** The servers that run. */
  get servers(): readonly LocalServer[] {
    return this.#servers.filter(({ running }) => running);
  }

  get url(): string {
    return this.servers.map(({ url }) => url).join(",");
  }

  /** Starts empty servers. With `accounts` they have an operator, and the stage has `nkeys` and `<name or key>.creds`. */
  async found(accounts: readonly string[] = []): Promise<void> {
    const jwts = accounts.length > 0 ? await this.#issue(accounts) : [];
    await this.wipe();
    for (const jwt of jwts) {
      await (await this.connect("sys")).request("$SYS.REQ.CLAIMS.UPDATE", jwt, { timeout: answerMs });
    }
    for (const name of accounts) {
      await eventually(async () => jsRequest(await this.connect(name), "INFO", undefined, { timeout: 2_000 }));
    }
  }

  /** Replaces the servers with empty ones, which know no account of an operator. */
  async wipe(): Promise<void> {
    // A new cluster of 2.10 sometimes leaves a node out for good: see `LocalCluster`.
    for (let left = 4; ; left--) {
      await this.halt();
      await rm(this.path("servers"), { recursive: true, force: true });
      for (const name of this.#names) await mkdir(this.path("servers", name), { recursive: true });
      try {
        return await this.launch(left > 0 ? 20_000 : undefined);
      } catch (error) {
        if (left === 0) throw error;
      }
    }
  }

  /** Starts the servers that have a directory, on new ports. */
  async launch(readyMs?: number): Promise<void> {
    const { version, size } = this.setting;
    const names = (await readdir(this.path("servers"))).sort();
    const routes = await freePorts(names.length);
    const trust = existsSync(this.path("trust.conf")) ? await readFile(this.path("trust.conf"), "utf8") : undefined;
    const starts = names.map((name, index) => {
      const resolver = `resolver: { type: full, dir: ${JSON.stringify(this.path("servers", name, "jwt"))} }`;
      return LocalServer.start({
        version,
        name,
        monitor: true,
        maxFileStore: storeBytes,
        storeDirectory: this.path("servers", name, "store"),
        cluster: size > 1 ? { name: "stage", port: routes[index] ?? 0, routes } : undefined,
        systemAccount: trust === undefined,
        config: trust === undefined ? undefined : `${trust}\n${resolver}`,
        // A command that learned of the other servers would go around its proxy.
        args: size > 1 ? ["--no_advertise"] : [],
      });
    });
    const settled = await Promise.allSettled(starts);
    this.#servers = settled.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
    for (const result of settled) if (result.status === "rejected") throw result.reason;
    // A cluster that has lost a server is not healthy until it has been recovered.
    if (size === 1 || names.length < size) return;
    await awaitCluster(this.#servers, readyMs);
    // The routes of an account can connect later than those of the system account.
    for (const { url } of trust === undefined ? this.#servers : []) {
      await using nc = await connect({ servers: url, timeout: answerMs });
      await eventually(() => jsRequest(nc, "INFO", undefined, { timeout: 1_000 }));
    }
  }

  /** Kills a server, and deletes its disk. */
  async lose(name: string): Promise<void> {
    await this.#disconnect();
    await (this.servers.find((server) => server.name === name) ?? assert.fail(`${name} does not run`)).kill();
    await rm(this.path("servers", name), { recursive: true });
  }

  /** A shared connection with all rights in an account. */
  connect(account = onlyAccount): Promise<NatsConnection> {
    const known = this.#connections.get(account);
    if (known) return known;
    const open = async (): Promise<NatsConnection> => {
      const creds = account === onlyAccount ? undefined : await readFile(this.path(`${account}.creds`));
      const authenticator = creds ? [credsAuthenticator(creds)] : [];
      return await connect({ servers: this.url.split(","), authenticator, timeout: answerMs, noAsyncTraces: true });
    };
    const opened = open();
    this.#connections.set(account, opened);
    opened.catch(() => this.#connections.delete(account));
    return opened;
  }

  /** Ends the servers. With SIGTERM they store all that they have. */
  async halt(signal: "SIGTERM" | "SIGKILL" = "SIGTERM"): Promise<void> {
    await this.#disconnect();
    await Promise.all(this.#servers.map((server) => server.terminate(signal).then(() => server.stop())));
    this.#servers = [];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.halt("SIGKILL");
    await rm(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }

  get #names(): readonly string[] {
    return ["n1", "n2", "n3"].slice(0, this.setting.size);
  }

  async #disconnect(): Promise<void> {
    const connections = await Promise.allSettled(this.#connections.values());
    this.#connections.clear();
    await Promise.all(connections.map((result) => (result.status === "fulfilled" ? result.value.close() : undefined)));
  }

  /** Writes the files of an operator and its accounts, and returns the accounts' JWTs. */
  async #issue(names: readonly string[]): Promise<readonly string[]> {
    const operator = nkeys.createOperator();
    const system = new SiteAccount({ name: "sys", jetStream: false });
    const accounts = names.map((name) => new SiteAccount({ name }));
    for (const account of [system, ...accounts]) {
      account.sign(operator, (name) => name);
      await writeFile(this.path(`${account.name}.creds`), account.creds, { mode: 0o600 });
    }
    for (const { key, signingKey, creds } of accounts) {
      await writeSeed(this.path("nkeys"), signingKey);
      await writeFile(this.path(`${key}.creds`), creds, { mode: 0o600 });
    }
    const claims = { type: "operator", system_account: system.key };
    const trust = [
      `operator: ${signJwt(operator.getPublicKey(), operator, "test", claims)}`,
      `system_account: ${system.key}`,
      `resolver_preload: ${JSON.stringify({ [system.key]: system.jwt })}`,
      // By default a client has 2 s to say who it is, which is too short on a busy machine.
      "authorization { timeout: 60 }",
    ];
    await writeFile(this.path("trust.conf"), trust.join("\n"));
    return accounts.map(({ jwt }) => jwt);
  }
}
