import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { backupAccount } from "../../../src/backup/account/backup-account.ts";
import { recoverCluster } from "../../../src/cluster/apply/recover-cluster.ts";
import type { RecoveryOutcome, RecoveryRequest } from "../../../src/cluster/apply/recovery-request.ts";
import { clusterStatus } from "../../../src/cluster/diagnose/cluster-status.ts";
import type { ServerVerdict } from "../../../src/cluster/diagnose/diagnose-server.ts";
import { mergeLedgerFile, readLedgerFile } from "../../../src/cluster/ledger/ledger-file.ts";
import { observeCluster, readClusterState } from "../../../src/cluster/observe/observe-cluster.ts";
import type { ClusterPlan } from "../../../src/cluster/plan/cluster-plan.ts";
import { planCluster } from "../../../src/cluster/plan/plan-cluster.ts";
import { defaultThresholds, noWords, type OperatorWords } from "../../../src/cluster/plan/plan-request.ts";
import type { Probe } from "../../../src/cluster/state/cluster-state.ts";
import { isKnown, knownOr } from "../../../src/cluster/state/known.ts";
import { LocalCluster, type LocalClusterOptions } from "../../../src/drill/servers/local-cluster.ts";
import type { Tolerances } from "../compare-streams.ts";
import { eventually } from "../eventually.ts";
import { jsRequest } from "../js-request.ts";
import { openTestSession } from "../open-test-session.ts";
import type { StreamContents } from "../read-stream.ts";
import type { OpenConfig } from "../stream-info.ts";
import { assertSameStream, readSettledStream } from "./assert-same-stream.ts";
import { type ClusterConnections, connectToCluster } from "./cluster-connections.ts";
import { loadStream } from "./load-stream.ts";
import { showEvent } from "./recovery-outcome.ts";
import { RouteProxies } from "./route-proxies.ts";

export interface SceneOptions extends Pick<LocalClusterOptions, "size" | "node" | "accounts" | "noAuthUser"> {
  readonly version: string;
  /** Use proxies for the routes, to allow partitions. */
  readonly proxied?: boolean;
}

/** The setting of a recovery scenario with a cluster. Disposing of it removes everything. */
export class RecoveryScene implements AsyncDisposable {
  readonly cluster: LocalCluster;
  readonly proxies: RouteProxies | undefined;
  readonly directory: string;
  readonly #backups: string[] = [];
  readonly #before = new Map<string, StreamContents>();
  readonly #resources: AsyncDisposableStack;

  private constructor(
    cluster: LocalCluster,
    proxies: RouteProxies | undefined,
    directory: string,
    resources: AsyncDisposableStack,
  ) {
    this.cluster = cluster;
    this.proxies = proxies;
    this.directory = directory;
    this.#resources = resources;
  }

  static async start({ version, proxied, ...options }: SceneOptions): Promise<RecoveryScene> {
    await using resources = new AsyncDisposableStack();
    const directory = await mkdtemp(join(tmpdir(), "relight-scene-"));
    resources.defer(() => rm(directory, { recursive: true, force: true, maxRetries: 5 }));
    const proxies = proxied ? resources.use(new RouteProxies()) : undefined;
    const cluster = resources.use(await LocalCluster.start({ ...options, version, wiring: proxies }));
    return new RecoveryScene(cluster, proxies, directory, resources.move());
  }

  get ledger(): string {
    return join(this.directory, "ledger.json");
  }

  /** URLs of the running nodes. */
  get urls(): readonly string[] {
    return this.cluster.servers.filter(({ running }) => running).map(({ url }) => url);
  }

  /** Connects as an ordinary user to the running nodes, or to the named ones. */
  connect(...names: readonly string[]): Promise<NatsConnection> {
    return this.#connect(names);
  }

  /** Connects with the system account, for an administrator's manual changes. */
  administer(...names: readonly string[]): Promise<NatsConnection> {
    return this.#connect(names, { user: "sys", pass: "sys" });
  }

  async #connect(names: readonly string[], who: { readonly user?: string; readonly pass?: string } = {}) {
    const servers = names.length > 0 ? names.map((name) => this.cluster.node(name).url) : [...this.urls];
    const retry = { ignoreClusterUpdates: true, maxReconnectAttempts: -1, reconnectTimeWait: 100 };
    const nc = await connect({ servers, ...who, ...retry });
    this.#resources.defer(() => nc.close());
    return nc;
  }

  /** See {@link loadStream}. */
  async load(config: OpenConfig & { readonly name: string }, messages?: number): Promise<void> {
    await loadStream(await this.connect(), config, messages);
  }

  /**
   * Creates THREE with three replicas and ONE with one, on the same servers. Returns the server of ONE, which also has
   * THREE.
   */
  async loadThreeAndOne(where: { readonly placement?: OpenConfig["placement"] } = {}): Promise<string> {
    await this.load({ name: "THREE", num_replicas: 3, ...where });
    await this.load({ name: "ONE", num_replicas: 1, ...where });
    const [home = ""] = await this.homes("ONE");
    return home;
  }

  /** The servers of a stream's replicas, the leader first. */
  async homes(stream: string): Promise<readonly string[]> {
    const nc = await this.connect();
    const { cluster } = await jsRequest<{
      cluster: { leader?: string; replicas?: readonly { name: string }[] };
    }>(nc, `STREAM.INFO.${stream}`);
    return [...(cluster.leader ? [cluster.leader] : []), ...(cluster.replicas ?? []).map(({ name }) => name)];
  }

  /** Saves the content of every stream for the final comparison, and fills the ledger like `relight cluster status`. */
  async remember(): Promise<void> {
    const nc = await this.connect();
    const { streams } = await eventually(() => jsRequest<{ streams?: readonly string[] }>(nc, "STREAM.NAMES"));
    for (const name of streams ?? []) this.#before.set(name, await readSettledStream(nc, name));
    await using connections = await this.open();
    await eventually(async () => {
      const clusterState = await readClusterState({
        account: connections.session.api,
        system: connections.system,
        gapMs: 0,
      });
      const ledger = await mergeLedgerFile(this.ledger, clusterState);
      const unled = ledger.streams.filter(({ counters }) => counters === null).map(({ name }) => name);
      assert.deepEqual(unled, [], "not every stream was seen with a leader");
    });
  }

  /** Backs up the account like `relight account backup`, or only these streams. */
  async backUp(...streams: readonly string[]): Promise<void> {
    await using session = await openTestSession(this.cluster.url);
    const directory = join(this.directory, `backup-${this.#backups.length + 1}`);
    const { results } = await backupAccount(session, { directory, tool: "relight test" });
    for (const result of results) if (result.status === "failed") throw result.error;
    for (const { stream } of results) {
      if (streams.length > 0 && !streams.includes(stream)) await rm(join(directory, stream), { recursive: true });
    }
    this.#backups.push(directory);
  }

  /** Adds a spare server, backs up and remembers all streams, and then stops this server. */
  async loseAfterBackup(server: string): Promise<void> {
    await this.cluster.add();
    await this.cluster.ready();
    await this.backUp();
    await this.remember();
    await this.cluster.node(server).terminate("SIGTERM");
  }

  /** Adds a stream and a backup that were made before the cluster. */
  bring(streams: readonly StreamContents[], backup: string): void {
    for (const stream of streams) this.#before.set(stream.name, stream);
    this.#backups.push(backup);
  }

  /** Probes until the meta leader reports these servers as offline or not current. The probe contains its report. */
  async missed(...names: readonly string[]): Promise<Probe> {
    return await this.probe(({ meta, servers }) => {
      const silent = names.every((name) => servers.some((one) => one.name === name && one.answers === false));
      if (!silent || !isKnown(meta) || meta.leader === null) return false;
      const peers = knownOr(meta.peers, []);
      return names.every((name) => {
        const standing = peers.find((peer) => peer.name === name)?.standing;
        return standing !== undefined && isKnown(standing) && (standing.offline || !standing.current);
      });
    });
  }

  /** Probes until the result is right. */
  async probe(right: (probe: Probe) => boolean = () => true, ...names: readonly string[]): Promise<Probe> {
    await using connections = await this.open(...names);
    let earlier: Probe | undefined;
    return await eventually(async () => {
      earlier = await observeCluster({ account: connections.session.api, system: connections.system, earlier });
      assert.ok(right(earlier), `never seen so: ${JSON.stringify(earlier.meta)}`);
      return earlier;
    }, 300);
  }

  /** What `relight cluster status` says about a server, once the server answers. */
  async statusOf(server: string): Promise<ServerVerdict> {
    const ledger = await readLedgerFile(this.ledger);
    const later = await this.probe(({ servers }) =>
      servers.some(({ name, answers }) => name === server && answers === true),
    );
    const clusterState = { format: "relight-cluster-picture", formatVersion: 1, earlier: null, later } as const;
    const verdict = clusterStatus(clusterState, ledger).servers.find((one) => one.server === server);
    return verdict ?? assert.fail(`nothing is said of ${server}`);
  }

  /** What Relight would do now, seen from the running nodes or the named ones. Does none of it. */
  async plan(words: Partial<OperatorWords> = {}, ...names: readonly string[]): Promise<ClusterPlan> {
    await using connections = await this.open(...names);
    const clusterState = await readClusterState({ account: connections.session.api, system: connections.system });
    const ledger = await mergeLedgerFile(this.ledger, clusterState);
    const now = new Date().toISOString();
    return planCluster({
      clusterState,
      ledger,
      backups: [],
      words: { ...noWords, ...words },
      thresholds: defaultThresholds,
      now,
    });
  }

  /** Recovers like `relight cluster apply --yes`, with the backups that were made. */
  async recover(
    words: Partial<OperatorWords> = {},
    { from = [], ...options }: RecoverOptions = {},
  ): Promise<RecoveryOutcome> {
    await using connections = await this.open(...from);
    return await recoverCluster(
      {
        system: connections.system,
        account: connections.session,
        words: { ...noWords, ...words },
        backups: this.#backups,
        ledger: this.ledger,
        tool: "relight test",
        maxWaitMs: 120_000,
        ...options,
      },
      { onEvent: showEvent },
    );
  }

  /** Asserts that a stream is unchanged, with every message and every consumer. */
  async assertSame(stream: string, tolerate: Tolerances = {}): Promise<void> {
    const before = this.#before.get(stream);
    assert.ok(before, `${stream} was not remembered`);
    await assertSameStream(await this.connect(), before, tolerate);
  }

  /**
   * Like `assertSame`, for a restored stream: backups of a 2.15 cluster let consumers resume at their acknowledgement
   * floor.
   */
  async assertRestored(stream: string): Promise<void> {
    await this.assertSame(stream, { rolledBackToAckFloor: this.cluster.version.startsWith("2.15.") });
  }

  /** Opens a session and a connection of the system account, to the running nodes or the named ones. */
  open(...names: readonly string[]): Promise<ClusterConnections> {
    return connectToCluster(names.length > 0 ? names.map((name) => this.cluster.node(name).url) : this.urls);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}

/** `earlier`: an earlier probe, so that the first plan need not wait for a second one. */
export interface RecoverOptions
  extends Partial<Pick<RecoveryRequest, "earlier" | "maxWaitMs" | "thresholds" | "only">> {
  /** The nodes to connect to. Default: all running ones. */
  readonly from?: readonly string[];
}
