import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { LocalCluster } from "../../../src/drill/servers/local-cluster.ts";
import { eventually } from "../eventually.ts";
import { JsApiError, jsRequest } from "../js-request.ts";
import { builtRelight, startRelight } from "../relight-process.ts";
import type { Cut, Loss, Round } from "./round.ts";
import { type Snapshot, takeSnapshot } from "./snapshot.ts";

/** The result of a command. `text` has stdout and stderr in the order of their arrival. */
export interface CommandResult {
  readonly args: readonly string[];
  /** Null: ended by a signal. */
  readonly code: number | null;
  readonly text: string;
}

interface Group {
  readonly leader?: string;
  readonly replicas?: readonly { readonly name: string; readonly current: boolean; readonly lag?: number }[];
}

const streamNotFound = 10059;
/** Far longer than any run takes. A run that hangs is a failure. */
const runLimitMs = 900_000;

/** The servers of a round, a connection for each account, and a home directory with contexts for `relight`. */
export class TrialCluster implements AsyncDisposable {
  readonly cluster: LocalCluster;
  readonly accounts: readonly string[];
  readonly home: string;
  #connections = new Map<string, Promise<NatsConnection>>();

  private constructor(cluster: LocalCluster, accounts: readonly string[], home: string) {
    this.cluster = cluster;
    this.accounts = accounts;
    this.home = home;
  }

  static async start({ servers, streams }: Round, version: string): Promise<TrialCluster> {
    const accounts = [...new Set(streams.map(({ account }) => account))];
    const cluster = await LocalCluster.start({
      version,
      size: servers.length as 3 | 4 | 5,
      accounts: accounts.map((name) => ({ name, users: [{ user: name, password: "secret" }] })),
      // These tags allow a stream on any set of servers, by naming the servers to avoid.
      node: (name) => ({ tags: servers.filter((other) => other !== name).map((other) => `not:${other}`) }),
    });
    const home = mkdtempSync(join(tmpdir(), "relight-trial-"));
    const contexts = join(home, "nats", "context");
    mkdirSync(contexts, { recursive: true });
    for (const name of accounts) {
      writeFileSync(
        join(contexts, `${name}.json`),
        JSON.stringify({ url: cluster.url, user: name, password: "secret" }),
      );
    }
    writeFileSync(join(contexts, "sys.json"), JSON.stringify({ url: cluster.url, user: "sys", password: "sys" }));
    return new TrialCluster(cluster, accounts, home);
  }

  /** A connection of this account to the running servers. */
  connection(account: string): Promise<NatsConnection> {
    const known = this.#connections.get(account);
    if (known) return known;
    const connecting = this.connect(account);
    this.#connections.set(account, connecting);
    return connecting;
  }

  /** A separate connection, which the caller must close. */
  connect(account: string): Promise<NatsConnection> {
    const servers = this.cluster.servers.filter(({ running }) => running).map(({ url }) => url);
    const retry = { ignoreClusterUpdates: true, maxReconnectAttempts: -1 };
    return connect({ servers, user: account, pass: "secret", ...retry });
  }

  async disconnect(): Promise<void> {
    const open = [...this.#connections.values()];
    this.#connections.clear();
    await Promise.all(open.map(async (connecting) => (await connecting).close()));
  }

  /** The flags with the credentials for cluster commands. */
  get credentials(): readonly string[] {
    const [first = "", ...others] = this.accounts;
    const further = others.length > 0 ? ["--account-context", ...others] : [];
    return ["--context", first, ...further, "--system-context", "sys"];
  }

  /** Runs the built command line to its end, or until the planned cut. */
  async relight(args: readonly string[], cut: Cut | null = null): Promise<CommandResult> {
    const { child, ended } = startRelight(this.home, args, builtRelight);
    let text = "";
    let lines = 0;
    const end = (): void => void setTimeout(() => child.kill(cut?.signal), cut?.ms);
    child.stdout?.on("data", (part: string) => {
      text += part;
    });
    child.stderr?.on("data", (part: string) => {
      text += part;
      const before = lines;
      lines += part.split("\n").length - 1;
      if (cut && before < cut.lines && lines >= cut.lines) end();
    });
    const late = setTimeout(() => {
      text += "\nIt did not end, and was killed.\n";
      child.kill("SIGKILL");
    }, runLimitMs);
    const { code } = await ended;
    clearTimeout(late);
    return { args, code, text };
  }

  /** The present content of a stream, or null if it does not exist. Waits until it answers. */
  async snapshot(account: string, stream: string): Promise<Snapshot | null> {
    const nc = await this.connection(account);
    return await eventually(async () => {
      try {
        return await takeSnapshot(nc, stream);
      } catch (error) {
        if (error instanceof JsApiError && error.errCode === streamNotFound) return null;
        throw error;
      }
    }, 500);
  }

  /** Waits until every replica is current, so that only the round decides what is lost. */
  async settled(account: string, stream: string): Promise<void> {
    const led = ({ leader, replicas = [] }: Group): boolean =>
      Boolean(leader) && replicas.every(({ current, lag = 0 }) => current && lag === 0);
    await eventually(async () => {
      const groups = await this.#groups(account, stream);
      assert.ok(groups.every(led), `${stream} never settled: ${JSON.stringify(groups)}`);
    }, 100);
  }

  /** The servers of a stream's replicas. */
  async homes(account: string, stream: string): Promise<readonly string[]> {
    const [{ leader = "", replicas = [] } = {}] = await this.#groups(account, stream);
    return [leader, ...replicas.map(({ name }) => name)];
  }

  /** The group of the stream, then those of its consumers. */
  async #groups(account: string, stream: string): Promise<readonly Group[]> {
    const nc = await this.connection(account);
    const { cluster } = await jsRequest<{ cluster: Group }>(nc, `STREAM.INFO.${stream}`);
    const { consumers } = await jsRequest<{ consumers?: string[] | null }>(nc, `CONSUMER.NAMES.${stream}`);
    const infos = (consumers ?? []).map((name) => jsRequest<{ cluster: Group }>(nc, `CONSUMER.INFO.${stream}.${name}`));
    return [cluster, ...(await Promise.all(infos)).map((info) => info.cluster)];
  }

  /** Stops or kills all of them at once, then starts those that return. */
  async lose(losses: readonly Loss[]): Promise<void> {
    await this.disconnect();
    await Promise.all(
      losses.map(async ({ server, how, disk }) => {
        await this.cluster.node(server).terminate(how === "killed" ? "SIGKILL" : "SIGTERM");
        if (disk === "emptied") await this.cluster.wipe(server);
      }),
    );
    await Promise.all(losses.filter(({ returns }) => returns).map(({ server }) => this.cluster.node(server).launch()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.disconnect();
    await this.cluster.stop();
    rmSync(this.home, { recursive: true, force: true, maxRetries: 5 });
  }
}
