import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { backupAccount } from "../../src/backup/account/backup-account.ts";
import { recoverCluster } from "../../src/cluster/apply/recover-cluster.ts";
import type { RecoveryOptions, RecoveryOutcome, RecoveryRequest } from "../../src/cluster/apply/recovery-request.ts";
import { mergeLedgerFile } from "../../src/cluster/ledger/ledger-file.ts";
import { observeCluster } from "../../src/cluster/observe/observe-cluster.ts";
import { noWords, type OperatorWords } from "../../src/cluster/plan/plan-request.ts";
import type { ClusterState, Probe } from "../../src/cluster/state/cluster-state.ts";
import { LocalCluster, type LocalClusterOptions } from "../../src/drill/servers/local-cluster.ts";
import { connect } from "../../src/jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../../src/jetstream/connection/resolve-connection-settings.ts";
import type { Session } from "../../src/jetstream/session.ts";
import { eventually, waitTimeoutMs } from "./eventually.ts";
import { fillStream } from "./fill.ts";
import { openTestSession } from "./open-test-session.ts";
import { fetchMessages } from "./pull.ts";
import { readStream, type StreamContents } from "./read-stream.ts";
import { createConsumer, createStream } from "./stream-setup.ts";

/**
 * A cluster to recover, two sessions, and a directory for the ledger and backups. Disposing of it removes everything.
 */
export class RecoveryCluster implements AsyncDisposable {
  readonly cluster: LocalCluster;
  readonly directory: string;
  /** Replaced by `reconnect`. */
  session: Session;
  system: RecoveryRequest["system"];

  private constructor(cluster: LocalCluster, directory: string, session: Session, system: RecoveryRequest["system"]) {
    this.cluster = cluster;
    this.directory = directory;
    this.session = session;
    this.system = system;
  }

  static async start(options: LocalClusterOptions): Promise<RecoveryCluster> {
    const cluster = await LocalCluster.start({ ...options, node: (name) => ({ tags: [`node:${name}`] }) });
    const directory = mkdtempSync(join(tmpdir(), "relight-recovery-"));
    return new RecoveryCluster(
      cluster,
      directory,
      await openTestSession(cluster.url),
      await connectAsSystem(cluster.url),
    );
  }

  get nc(): Session["api"]["connection"] {
    return this.session.api.connection;
  }

  /** The path of a file in the directory. */
  at(name: string): string {
    return join(this.directory, name);
  }

  /** Connects again, to the nodes that run now. */
  async reconnect(): Promise<void> {
    await this.session[Symbol.asyncDispose]();
    await this.system.close();
    const urls = this.cluster.servers.filter(({ running }) => running).map(({ url }) => url);
    this.session = await openTestSession(urls.join(","), "4s");
    this.system = await connectAsSystem(urls.join(","));
  }

  probe(earlier?: Probe): Promise<Probe> {
    return observeCluster({ account: this.session.api, system: this.system, earlier });
  }

  /**
   * Creates a stream with messages, and a consumer with unacknowledged ones. Returns the servers of its replicas, the
   * leader first.
   */
  async fillReplicated(name: string, replicas: number): Promise<readonly string[]> {
    await createStream(this.nc, { ...this.#config(name), num_replicas: replicas });
    await this.#fill(name);
    return await this.homes(name);
  }

  /** The servers of a stream's replicas, the leader first. */
  async homes(stream: string): Promise<readonly string[]> {
    const { cluster } = await this.session.api.streamInfo(stream);
    return [cluster?.leader ?? "", ...(cluster?.replicas ?? []).map(({ name }) => name)];
  }

  /**
   * Creates the same with one replica on a given server. The placement is removed afterwards, so that any server can
   * replace it.
   */
  async fillOneOn(server: string, name: string): Promise<void> {
    const tagged = { ...this.#config(name), placement: { tags: [`node:${server}`] } };
    await createStream(this.nc, tagged);
    const { config } = await this.session.api.streamInfo(name);
    const { placement: _, ...anywhere } = config;
    await this.session.api.updateStream(anywhere as typeof config);
    await this.#fill(name);
    const { cluster } = await this.session.api.streamInfo(name);
    if (cluster?.leader !== server) throw new Error(`${name} is on ${cluster?.leader}, not on ${server}`);
  }

  #config(name: string): {
    readonly name: string;
    readonly subjects: readonly string[];
    readonly allow_direct: boolean;
  } {
    return { name, subjects: [`${name.toLowerCase()}.>`], allow_direct: true };
  }

  async #fill(name: string): Promise<void> {
    const subjects = ["a", "b"].map((last) => `${name.toLowerCase()}.${last}`);
    await fillStream(this.nc, name, { messages: 400, size: 300, kind: "json", subjects });
    await createConsumer(this.nc, name, { durable_name: "work", ack_wait: 3_600_000_000_000 });
    await fetchMessages(this.nc, name, "work", 7);
  }

  /** Waits until two probes in a row show the same leader for the meta group, and for each of these streams. */
  async elected(...streams: readonly string[]): Promise<void> {
    await eventually(async () => {
      const { meta, accounts } = await this.probe();
      assert.ok("leader" in meta && meta.leader !== null, "no leader of the meta group");
      const all = accounts.flatMap((account) => account.streams);
      const led = all.filter(({ leader }) => typeof leader === "string").map(({ name }) => name);
      assert.deepEqual(
        streams.filter((name) => !led.includes(name)),
        [],
        "streams without a leader",
      );
    }, 250);
  }

  /** Backs up the account to `at(name)` and records the healthy cluster in the ledger. */
  async goodDay(name = "all"): Promise<void> {
    const { results } = await backupAccount(this.session, { directory: this.at(name), tool: "test" });
    for (const result of results) if (result.status === "failed") throw result.error;
    const later = await this.probe();
    const clusterState: ClusterState = { format: "relight-cluster-picture", formatVersion: 1, earlier: null, later };
    await mergeLedgerFile(this.at("ledger.json"), clusterState);
  }

  contents(...streams: readonly string[]): Promise<readonly StreamContents[]> {
    return Promise.all(streams.map((stream) => readStream(this.nc, stream)));
  }

  recover(
    words: Partial<OperatorWords>,
    request: Partial<RecoveryRequest> = {},
    options: RecoveryOptions = {},
  ): Promise<RecoveryOutcome> {
    return recoverCluster(
      {
        system: this.system,
        account: this.session,
        words: { ...noWords, ...words },
        ledger: this.at("ledger.json"),
        maxWaitMs: 5 * waitTimeoutMs,
        tool: "test",
        ...request,
      },
      options,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.session[Symbol.asyncDispose]();
    await this.system.close();
    await this.cluster.stop();
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/** A connection of the system account of a local cluster. */
export function connectAsSystem(server: string): Promise<RecoveryRequest["system"]> {
  const flags = { server, context: false as const, user: "sys", password: "sys" };
  return connect(resolveConnectionSettings(flags, {}), { environment: {} });
}
