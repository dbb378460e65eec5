import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { LocalCluster } from "../../../src/drill/servers/local-cluster.ts";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { jsRequest } from "../js-request.ts";
import { pauseServer, resumeServer } from "../server-signals.ts";
import type { Setting } from "./history.ts";
import { patiently } from "./patiently.ts";

/** A history's part in an outage. */
interface Waiter {
  readonly whileDown: () => Promise<void>;
  readonly running: PromiseWithResolvers<void>;
}

/** How long a server of a cluster gets little processor time after its start. */
const lagMs = 3_000;

/**
 * The servers that several histories share, and one more server to restore their backups on. Each history has its own
 * account, with the same word as user and password.
 */
export class Stage implements AsyncDisposable {
  readonly target: LocalServer;
  /** The server that gets killed. */
  readonly victim: LocalServer;
  readonly #cluster: LocalCluster | undefined;
  #players: number;
  #waiters: Waiter[] = [];
  #lag: Promise<void> = Promise.resolve();

  private constructor(source: LocalCluster | LocalServer, target: LocalServer, players: number) {
    this.#cluster = source instanceof LocalCluster ? source : undefined;
    this.victim = source instanceof LocalCluster ? source.node("n3") : source;
    this.target = target;
    this.#players = players;
  }

  /** Each account must `leave` when its history has ended. */
  static async start({ version, servers }: Setting, names: readonly string[]): Promise<Stage> {
    const accounts = names.map((name) => ({ name, users: [{ user: name, password: name }] }));
    const target = await LocalServer.start({ version, accounts });
    try {
      const source = await (servers === 1 ? LocalServer : LocalCluster).start({ version, accounts });
      return new Stage(source, target, names.length);
    } catch (error) {
      await target.stop();
      throw error;
    }
  }

  /** A server by its name. By default one that is not killed, if there is one. */
  server(name = "n1"): LocalServer {
    return this.#cluster?.node(name) ?? this.victim;
  }

  connect(account: string, server = this.server()): Promise<NatsConnection> {
    const again = { maxReconnectAttempts: -1, reconnectTimeWait: 50, reconnectJitter: 0, ignoreClusterUpdates: true };
    return connect({ servers: server.url, user: account, pass: account, timeout: 60_000, ...again });
  }

  /** Where the victim keeps a stream. */
  directoryOf(account: string, stream: string): string {
    return join(this.victim.storeDirectory, "jetstream", account, "streams", stream);
  }

  /**
   * Waits until every history has ended or waits here too. Then the victim is killed, all `whileDown` run, and it
   * starts again. Resolves when it runs.
   */
  outage(whileDown: () => Promise<void>): Promise<void> {
    const running = Promise.withResolvers<void>();
    this.#waiters.push({ whileDown, running });
    this.#killIfAllWait();
    return running.promise;
  }

  /** The last warnings and errors in the servers' logs that name an account. */
  async warningsAbout(account: string): Promise<readonly string[]> {
    const wanted = new RegExp(`\\[(?:WRN|ERR)\\].*\\b${account}\\b`);
    const lines: string[] = [];
    for (const { name, logPath } of this.#cluster?.servers ?? [this.victim]) {
      const found = (await readFile(logPath, "utf8")).split("\n").filter((line) => wanted.test(line));
      lines.push(...found.slice(-3).map((line) => `${name || "the server"} logged: ${line}`));
    }
    return lines;
  }

  /** Resolves when the victim has its normal speed again. */
  caughtUp(): Promise<void> {
    return this.#lag;
  }

  leave(): void {
    this.#players--;
    this.#killIfAllWait();
  }

  #killIfAllWait(): void {
    const waiters = this.#waiters;
    if (waiters.length === 0 || waiters.length < this.#players) return;
    this.#waiters = [];
    this.#kill(waiters).catch((error: unknown) => {
      for (const { running } of waiters) running.reject(error);
    });
  }

  async #kill(waiters: readonly Waiter[]): Promise<void> {
    await this.#lag;
    await this.victim.kill();
    const outcomes = await Promise.allSettled(waiters.map(({ whileDown }) => whileDown()));
    await this.victim.launch();
    if (this.#cluster) this.#lag = this.#stutter();
    for (const [index, { running }] of waiters.entries()) {
      const outcome = outcomes[index];
      if (outcome?.status === "rejected") running.reject(outcome.reason);
      else running.resolve();
    }
  }

  /** Waits until each server that runs reaches a meta leader. Its health would depend on the streams of others. */
  async ready(account: string): Promise<void> {
    for (const server of this.#cluster?.servers.filter(({ running }) => running) ?? []) {
      await using nc = await this.connect(account, server);
      await patiently(() => jsRequest(nc, "STREAM.NAMES", undefined, { timeout: 1_000 }));
    }
  }

  async #stutter(): Promise<void> {
    for (const until = Date.now() + lagMs; Date.now() < until && this.victim.running; await sleep(15)) {
      await pauseServer(this.victim).catch(() => {});
      await sleep(150);
      resumeServer(this.victim);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#lag;
    // A graceful end would write stores that nobody reads again.
    await Promise.all([this.target, ...(this.#cluster?.servers ?? [this.victim])].map((server) => server.kill()));
    await Promise.all([this.target.stop(), (this.#cluster ?? this.victim).stop()]);
  }
}
